"""Two-phase commit that pushes its decisions, and lets a prepared node ask all others."""

from node import Node, load, save

node = Node()
states, untold = load("all", [{}, {}])
clients, votes = {}, {}
FINAL = ("committed", "aborted")


def enter(txn, state):
    if states.get(txn) not in (*FINAL, state):
        states[txn] = state
        save("all", [states, untold])


def decide(txn, state):
    enter(txn, state)
    if txn in clients:
        tell(txn)
        node.reply(clients.pop(txn), state=states[txn])


def tell(txn):
    for other in untold[txn]:
        node.send(other, "decision", txn=txn, state=states[txn])
    if untold[txn]:
        node.after(2, lambda: tell(txn))


def inquire(txn):
    if states[txn] == "prepared":
        for other in node.others:
            node.send(other, "inquiry", txn=txn)
        node.after(2, lambda: inquire(txn))


@node.on("init")
def recover(message):
    for txn in states:
        if txn in untold:
            enter(txn, "aborted")
            tell(txn)


@node.on("status")
def status(message):
    node.reply(message, state=states.get(message["txn"], "none"))


@node.on("veto")
def veto(message):
    if states.get(message["txn"], "aborted") != "aborted":
        return node.refuse(message, 22)
    enter(message["txn"], "aborted")
    return node.reply(message)


@node.on("commit")
def commit(message):
    txn = message["txn"]
    clients[txn], votes[txn], untold[txn] = message, [], list(node.others)
    if txn in states:
        return decide(txn, "aborted")
    enter(txn, "prepared")
    for other in node.others:
        node.send(other, "prepare", txn=txn)
    return node.after(3, lambda: decide(txn, "aborted"))


@node.on("prepare")
def prepare(message):
    txn = message["txn"]
    if txn not in states:
        enter(txn, "prepared")
        node.after(2.5, lambda: inquire(txn))
    node.send(message["src"], "vote", txn=txn, yes=states[txn] != "aborted")


@node.on("vote")
def vote(message):
    txn = message["txn"]
    if txn in clients:
        votes[txn].append(message["src"])
        if not message["yes"]:
            decide(txn, "aborted")
        elif len(set(votes[txn])) == len(node.others):
            decide(txn, "committed")


@node.on("inquiry")
def inquiry(message):
    txn = message["txn"]
    if txn not in states:
        enter(txn, "aborted")  # a promise to vote no
    if states.get(txn) != "prepared":
        node.send(message["src"], "decision", txn=txn, state=states.get(txn, "aborted"))


@node.on("decision")
def decision(message):
    enter(message["txn"], message["state"])
    node.send(message["src"], "done", txn=message["txn"])


@node.on("done")
def done(message):
    if message["src"] in untold.get(message["txn"], ()):
        untold[message["txn"]].remove(message["src"])


node.run()
