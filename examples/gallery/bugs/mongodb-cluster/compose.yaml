x-member: &member
  image: host
  restart: always
  volumes: ["${BUILD:?the folder of the build}:/srv:ro", "./initiate.py:/app/initiate.py:ro"]
  environment: {LD_LIBRARY_PATH: /srv, W: "${W:-majority}"}
  command: >
    /srv/mongod --replSet rs --dbpath /data --bind_ip_all --nounixsocket --quiet --wiredTigerCacheSizeGB 0.25 --oplogSize 50
    --setParameter diagnosticDataCollectionEnabled=false --setParameter shutdownTimeoutMillisForSignaledShutdown=1000
    --wiredTigerEngineConfigString 'log=(file_max=2MB)'
services:
  n1: {<<: *member, hostname: n1}
  n2: {<<: *member, hostname: n2}
  n3: {<<: *member, hostname: n3}
