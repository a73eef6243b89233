"""TCP of one stack (RFC 9293), without I/O.

Each row below shows a class, below its owner, and its responsibilities:

TcpLayer              demultiplexing, ports, listeners, timers
  Connection          the state machine, from SYN to TIME_WAIT
    TcpSender         send buffer, windows, retransmission
      NewReno         congestion window
      RtoEstimator    retransmission timeout
    TcpReceiveBuffer  receive buffer, reordering, advertised window

There are no selective acknowledgments (RFC 2018) and no timestamps (RFC 7323), as they would gain little.
The table shows the throughput of a 4 MB transfer at an RTT of 20 ms (mean of five seeds), and the upper bound
for such a TCP (Mathis et al. 1997, or the window of 128 KiB):

    loss      measured     bound
    0         6.0 MB/s     6.6 MB/s
    0.1 %     2.8 MB/s     2.8 MB/s
    0.5 %     1.2 MB/s     1.3 MB/s
    1 %       0.88 MB/s    0.89 MB/s
    3 %       0.39 MB/s    0.51 MB/s
"""
