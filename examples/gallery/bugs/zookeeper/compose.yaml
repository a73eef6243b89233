services:
  db:
    image: host
    restart: always
    volumes:
      - ${BUILD:?the folder of the build}:/srv:ro
      - /etc/java-${JDK:-17}-openjdk:/etc/java-${JDK:-17}-openjdk:ro
    command:
      - sh
      - -c
      - exec /usr/lib/jvm/java-${JDK:-17}-openjdk-*/bin/java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp '/srv/*'
        -Dzookeeper.admin.enableServer=false -Dzookeeper.jmx.log4j.disable=true -Dzookeeper.preAllocSize=256
        org.apache.zookeeper.server.ZooKeeperServerMain 2181 /data
