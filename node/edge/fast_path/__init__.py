"""The fast path: containers exchange frames through the kernel, unless a switchboard must see them.

**The idea.** A node's switchboard forwards frames in Python. There every fault and capture can act on them,
but it is slow, and most frames are of no interest to either. So the outer ends of all containers' veth pairs
are in one network namespace, whose nftables maps can pass a frame straight to its receiver. The maps are a
cache of the switchboards' decisions: the first frame to a destination passes the switchboard, and the node
then asks for an entry.

There are two kinds of entries. A *pair* maps a source interface and a destination MAC address to the
receiving interface. A *way* (FastPathEntry) also applies the *effects* of plain faults and of links
(loss, bandwidth and delay), or the NAT of one direction of a connection through hosts and balancers.
Nodes never edit entries. Each node sends a *statement* (ForwardingRequest) of all traffic that the kernel may
forward for it, which replaces its previous statement.
The fast path process computes the entries from the latest statements, and gives the kernel the difference.

**The invariants.**

1. A missing entry costs only speed. A frame that no rule handles goes to its node's switchboard, which
   can take over at any time, even in the middle of a connection. Full tables, older kernels and traffic that
   the rules cannot express are all handled in this manner.
2. An entry needs the permission of both the sending and the receiving node. So either node can start a fault
   or a capture without asking the other. A node that is frozen, disconnected or dead permits nothing.
3. New entries may be late, but a withdrawn permission is never late unnoticed. The node blocks briefly for
   the response to its statement. After that, its faults are marked as bypassed until the response arrives.
4. A frame meets an effect in the kernel or in the switchboard, never in both. The two share the queue of a
   bandwidth, and the kernel's counts are added to the node's counters.
5. Hosts and balancers still see every SYN, FIN and RST that they translate. The exception is the real
   machine's connections, which the kernel can open itself, and records for them (ports.py).

Begin with process.py, which has a diagram. pairs.py computes the pairs, and chains.py and ways.py the ways.
rules.py, losses.py, nat.py and ports.py program the kernel, and delays/ holds frames for their delays.
client.py and statements.py are the nodes' side.
counting.py and flow_counts.py count the frames for the plots of the live page.
"""
