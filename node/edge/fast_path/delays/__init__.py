"""The delay line: holds the fast path's frames in the kernel for their delay and their bandwidth.

Netfilter's queue keeps a frame, and sends only its number, length and time of arrival to a process. One
verdict releases all frames up to a number. So no payload is copied, and the kernel needs no netem.

    the fast path's namespace                                 the delay line's namespace
    a way sets a lane --> egress of the receiver's veth --> veth ~~ macvlan --> bridge --> queue of the lane
    the receiver      <-- egress of the receiver's veth <--------- macvlan <-- bridge <-- process.py

The detour has this shape for four reasons:

* The fast path's own hooks cannot queue. A bridge can, and unlike a router it changes no byte of a frame.
* Linux drops all queued frames of a namespace whenever a hook there goes, as with each container that ends.
  So the queues have a namespace of their own.
* A frame's mark names its lane and its receiver. A veth between namespaces erases it; a macvlan does not.
* The detour comes after the NAT, so a waiting frame needs no entry that could be withdrawn meanwhile.

A *lane* is one queue, for the frames that meet the same delays and bandwidths. It keeps their order.

    manager.py   the fast path's side: gives lanes to ways, and leads frames into the detour and back
    detour.py    creates the devices, and the rules that queue
    process.py   the process that releases the frames
    queues.py    reads a queue, and sends its verdicts
    lane.py      decides when each frame is due, and counts
    marks.py     says what a frame's mark means
    cells.py     the memory in which nodes read those counts, and share the queue of a bandwidth
"""
