# TCP's throughput falls with the square root of loss (Mathis, Semke, Mahdavi and Ott, 1997):
#     throughput = C * segment / (round trip * sqrt(loss)), where C is about 1
# So four times the loss halves it. iperf3 measures it. Play it live, or on virtual time:
#     shoal play examples/measure/mathis.yaml --repeat 5 --keep results
#     shoal sim examples/measure/mathis.yaml --guest --repeat 5 --keep results
title: The throughput of TCP falls with the square root of loss
vary: {loss: [0.25%, 0.5%, 1%, 2%, 4%]}
sites: {near: 1, far: 1}
links: [{round_trip: 20ms}]
networks: {app: {driver: overlay}}
containers:
  sender: {on: node-1, network: app, image: networkstatic/iperf3, command: [--server]}
  receiver: {on: node-2, network: app, image: networkstatic/iperf3, command: [--server]}
timeline:
  - {at: 0s, do: loss, rate: "${loss}", containers: [receiver], direction: incoming, for: 1m}
  - at: 0s
    do: exec
    container: sender
    # The first 2 s are left out, because slow start overshoots.
    command: [iperf3, --client, receiver, --congestion, reno, --omit, "2", --time, "5", --format, m]
    figures: {throughput_Mbit_per_s: '([\d.]+) Mbits/sec +receiver'}
  - {at: 7s, do: heal}
