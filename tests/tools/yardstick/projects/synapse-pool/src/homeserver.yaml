server_name: example.test
report_stats: false
trusted_key_servers: []
federation_domain_whitelist: []
signing_key_path: /data/signing.key
media_store_path: /data/media
macaroon_secret_key: example
listeners: [{port: 8008, type: http, bind_addresses: [0.0.0.0], resources: [{names: [client]}]}]
enable_registration: true
enable_registration_without_verification: true
bcrypt_rounds: 4
rc_registration: {per_second: 100, burst_count: 100}
