docker run -d --name router --network <<office>> --ip 10.<<site>>.16.<<hop>> --sysctl net.ipv4.ip_forward=1 alpine sleep infinity
docker network connect --ip 10.<<site>>.17.<<hop>> <<store>> router
docker network connect --ip 10.<<site>>.<<third>>.<<hop>> <<rack>> router
docker run -d --name <<one>> --network <<office>> --ip 10.<<site>>.16.10 --cap-add NET_ADMIN alpine sh -c 'ip route add 10.<<site>>.0.0/16 via 10.<<site>>.16.<<hop>> && exec sleep infinity'
docker run -d --name <<two>> --network <<store>> --ip 10.<<site>>.17.10 --cap-add NET_ADMIN alpine sh -c 'ip route add 10.<<site>>.0.0/16 via 10.<<site>>.17.<<hop>> && exec sleep infinity'
docker run --rm --network container:<<server>> --cap-add NET_ADMIN alpine ip route add 10.<<site>>.16.0/23 via 10.<<site>>.<<third>>.<<hop>>
