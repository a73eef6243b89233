x-mongo: &mongo
  image: mongo:5.0
  command: [mongod, --replSet, rs, --bind_ip_all, --wiredTigerCacheSizeGB, "0.25", --oplogSize, "50", --quiet]
  environment: {W: "${W:-1}"}
services:
  m1: *mongo
  m2: *mongo
  m3: *mongo
