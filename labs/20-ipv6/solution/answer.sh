docker run -d --name collector --network field --ip6 fd00:<<site>>:1:9::c0<<high>>:<<low>> nginx
docker network create --ipv6 -o com.docker.network.enable_ipv4=false --subnet fd00:<<site>>:1:a::/64 <<annex>>
docker network connect <<annex>> collector
docker run -d --name <<viewer>> --network <<annex>> alpine sleep infinity
docker network create -d overlay --attachable --opt encrypted <<net>>
docker network connect <<net>> <<client>>
docker network disconnect plain <<client>>
eval "$(shoal env node-2)"
docker network connect <<net>> <<server>>
docker network disconnect plain <<server>>
