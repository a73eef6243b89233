"""Two-phase commit with presumed abort. A prepared node asks its coordinator until it knows the decision."""

from node import Node, load, save

node = Node()
states, coordinators = load("state", [{}, {}])
undecided = set()  # a crash empties it, and so aborts them


def enter(txn, state):
    if states.get(txn) not in ("committed", "aborted"):
        states[txn] = state
        save("state", [states, coordinators])


@node.on("status")
def status(message):
    node.reply(message, state=states.get(message["txn"], "none"))


@node.on("veto")
def veto(message):
    if states.get(message["txn"], "aborted") != "aborted":
        node.refuse(message, 22, "this node has voted yes")
    else:
        enter(message["txn"], "aborted")
        node.reply(message)


@node.on("prepare")
def prepare(message):
    coordinators[message["txn"]] = message["src"]
    enter(message["txn"], "prepared")
    node.reply(message, yes=states[message["txn"]] != "aborted")


@node.on("commit")
def commit(message):
    txn, voters = message["txn"], set()

    def decide(state):
        if txn in undecided:
            undecided.remove(txn)
            enter(txn, state)
            node.reply(message, state=state)

    def voted(reply):
        voters.add(reply["src"])
        if not reply["yes"]:
            decide("aborted")
        elif len(voters) == len(node.ids):
            decide("committed")

    undecided.add(txn)
    for name in node.ids:
        node.call(name, "prepare", voted, txn=txn)
    node.after(3, lambda: decide("aborted"))


@node.on("inquire")
def inquire(message):
    if message["txn"] not in undecided:
        enter(message["txn"], "aborted")
        node.reply(message, txn=message["txn"], state=states[message["txn"]])


def inquire_all():
    for txn, state in states.items():
        if state == "prepared":
            node.call(
                coordinators[txn], "inquire", lambda reply: enter(reply["txn"], reply["state"]), txn=txn
            )


node.every(0.5, inquire_all)
node.run()
