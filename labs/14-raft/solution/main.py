"""Raft (Ongaro and Ousterhout, 2014, figure 2). Reads go through the log, too."""

import random
import time

from node import Node, load, save

node = Node()
term, vote, log = load("raft", [0, None, [[0, None]]])  # an entry is [term, request]; the first is none
role, leader, deadline = "follower", None, 0.0
votes, next_index, match_index = set(), {}, {}
store, applied, clients = {}, 0, {}


def keep():
    save("raft", [term, vote, log])


def is_majority(count):
    return 2 * count > len(node.ids)


@node.on("init")
def wait_for_leader(message=None):
    global deadline
    deadline = time.monotonic() + random.uniform(0.6, 1.2)


def see_term(message):
    global term, vote, role, leader
    if message["term"] > term:
        term, vote, role, leader = message["term"], None, "follower", None
        clients.clear()  # another leader may replace their entries
        keep()


@node.on("status")
def status(message):
    node.reply(message, role=role)


# -- elections


def watch_leader():
    global term, vote, role, leader, votes
    if role == "leader":
        wait_for_leader()
    elif time.monotonic() >= deadline:
        term, vote, role, leader, votes = term + 1, node.id, "candidate", None, {node.id}
        keep()
        wait_for_leader()
        last = {"last_log_index": len(log) - 1, "last_log_term": log[-1][0]}
        for other in node.others:
            node.call(other, "request_vote", count_vote, term=term, candidate_id=node.id, **last)
    node.after(deadline - time.monotonic(), watch_leader)


@node.on("request_vote")
def request_vote(message):
    global vote
    see_term(message)
    is_current = (message["last_log_term"], message["last_log_index"]) >= (log[-1][0], len(log) - 1)
    granted = message["term"] == term and vote in (None, message["candidate_id"]) and is_current
    if granted:
        vote = message["candidate_id"]
        keep()
        wait_for_leader()
    node.reply(message, term=term, vote_granted=granted)


def count_vote(reply):
    global role
    see_term(reply)
    if role == "candidate" and reply["term"] == term and reply["vote_granted"]:
        votes.add(reply["src"])
        if is_majority(len(votes)):
            role = "leader"
            for other in node.others:
                next_index[other], match_index[other] = len(log), 0
            replicate_all()


# -- the log


def replicate_all():
    if role == "leader":
        for other in node.others:
            replicate(other)


def replicate(other):
    before, last, asked_in = next_index[other] - 1, len(log) - 1, term

    def answered(reply):
        see_term(reply)
        if term != asked_in:
            return
        if reply["success"]:
            match_index[other] = max(match_index[other], last)
            next_index[other] = match_index[other] + 1
            if log[last][0] == term and is_majority(1 + sum(index >= last for index in match_index.values())):
                commit(last)
        else:
            next_index[other] = min(before, reply["length"])
            replicate(other)

    fields = {"before": before, "before_term": log[before][0], "entries": log[before + 1 :]}
    node.call(other, "append_entries", answered, term=term, committed=applied, **fields)


@node.on("append_entries")
def append_entries(message):
    global role, leader
    see_term(message)
    before, entries, success = message["before"], message["entries"], False
    if message["term"] == term:
        role, leader = "follower", message["src"]
        wait_for_leader()
        success = before < len(log) and log[before][0] == message["before_term"]
    if success:
        if log[before + 1 : before + 1 + len(entries)] != entries:  # an old message must delete nothing
            log[before + 1 :] = entries
            keep()
        commit(min(message["committed"], before + len(entries)))
    node.reply(message, term=term, success=success, length=len(log))


# -- the store


def commit(index):
    global applied
    while applied < index:
        applied += 1
        answer = apply(log[applied][1])
        if applied in clients:
            node.reply(clients.pop(applied), **answer)


def apply(request):
    key = request["key"]
    if request["type"] != "write" and key not in store:
        return {"type": "error", "code": 20}
    if request["type"] == "read":
        return {"value": store[key]}
    if request["type"] == "cas" and store[key] != request["from"]:
        return {"type": "error", "code": 22}
    store[key] = request["to" if request["type"] == "cas" else "value"]
    return {}


@node.on("read")
@node.on("write")
@node.on("cas")
def ask(message):
    if role == "leader":
        if all(request != message for _, request in log):  # a follower's message can arrive twice
            clients[len(log)] = message
            log.append([term, message])
            keep()
            replicate_all()
    elif message["src"] in node.ids:
        return  # a copy of it may be in the log, so nobody can say that nothing has happened
    elif leader:
        node.call(leader, message["type"], lambda reply: node.reply(message, **reply), **message)
    else:
        node.refuse(message, 11, "there is no leader")


node.after(0.1, watch_leader)
node.every(0.2, replicate_all)
node.run()
