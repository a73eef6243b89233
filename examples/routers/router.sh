# Usage: sh router.sh NUMBER. Runs an OSPF router with the address 192.0.2.NUMBER.
set -e
ip address add "192.0.2.$1/32" dev lo
cat > /tmp/bird.conf <<END
router id 192.0.2.$1;
log stderr all;
protocol device {}
protocol kernel { ipv4 { export all; }; }
protocol ospf {
    area 0 {
        interface "lo" { stub; };
        interface 10.0.0.0/8 { type ptp; hello 1; retransmit 2; dead 60; };
    };
}
END
exec /usr/sbin/bird -f -c /tmp/bird.conf -s /tmp/bird.ctl
