database: {name: psycopg2, args: {host: db, user: postgres, dbname: postgres, cp_min: 5, cp_max: 10, cp_reconnect: false}}
