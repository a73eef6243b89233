"""A Raft that is written unlike the lab's solution. STYLES chooses among ways that are all right."""

import random
import time

from node import Node, load, save

STYLES = set()
SHORTEST_S, HEARTBEAT_S = (0.15, 0.05) if "fast" in STYLES else (1.0, 0.3) if "slow" in STYLES else (0.6, 0.2)

node = Node()
term, voted, log = load("raft", [0, None, [[0, None]]])
role, leader, commit, applied, deadline = "follower", None, 0, 0, 0.0
votes, pre_votes, following, match, answered_at = set(), None, {}, {}, {}
store, done, waiting = {}, {}, {}
heard_at = time.monotonic() if "waits after a start" in STYLES else -99.0


def persist():
    save("raft", [term, voted, log])


@node.on("init")
def reset(message=None):
    global deadline
    deadline = time.monotonic() + random.uniform(SHORTEST_S, 2 * SHORTEST_S)


def is_majority(nodes):
    return 2 * len(nodes) > len(node.ids)


def see(other_term):
    global term, voted, role, leader, pre_votes
    if other_term > term:
        if role == "leader" or "a new term restarts the timer" in STYLES:
            reset()
        term, voted, role, leader, pre_votes = other_term, None, "follower", None, None
        persist()


@node.on("status")
def status(message):
    node.reply(message, role=role)


def tick():
    global role, leader, pre_votes
    now = time.monotonic()
    if role == "leader":
        near = [node.id, *(other for other in node.others if now - answered_at[other] < 2 * SHORTEST_S)]
        if "check quorum" in STYLES and not is_majority(near):
            role, leader = "follower", None
            reset()
    elif now > deadline:
        reset()
        if "pre-vote" in STYLES or "pre-vote as a flag" in STYLES:
            leader, pre_votes = None, {node.id}
            kind, flag = ("pre_vote", {}) if "pre-vote" in STYLES else ("request_vote", {"pre": True})
            ask_all(kind, lambda reply, asked=pre_votes: count_pre_vote(reply, asked), term=term + 1, **flag)
        else:
            campaign()


def ask_all(kind, answered, **fields):
    last = {"last_log_index": len(log) - 1, "last_log_term": log[-1][0]}
    for other in node.others:
        node.call(other, kind, answered, candidate_id=node.id, **last, **fields)


def count_pre_vote(reply, asked):
    see(reply["term"])
    if asked is pre_votes and reply["vote_granted"]:
        asked.add(reply["src"])
        if is_majority(asked):
            campaign()


def campaign():
    global term, voted, role, votes, leader, pre_votes
    term, voted, role, votes, leader, pre_votes = term + 1, node.id, "candidate", {node.id}, None, None
    persist()
    reset()
    ask_all("request_vote", lambda reply, asked=term: count_vote(reply, asked), term=term)


def count_vote(reply, asked):
    global role, leader, pre_votes
    see(reply["term"])
    if role == "candidate" and asked == term and reply["vote_granted"]:
        votes.add(reply["src"])
        if is_majority(votes):
            role, leader, pre_votes = "leader", node.id, None
            for other in node.others:
                following[other], match[other], answered_at[other] = len(log), 0, time.monotonic()
            append(*[None] * ("no-op" in STYLES))


def hears_leader():
    return role == "leader" or time.monotonic() - heard_at < SHORTEST_S


def is_current(message):
    return (message["last_log_term"], message["last_log_index"]) >= (log[-1][0], len(log) - 1)


@node.on("pre_vote")
def pre_vote(message):
    granted = message["term"] > term and is_current(message) and not hears_leader()
    node.reply(message, term=term, vote_granted=granted)


@node.on("request_vote")
def request_vote(message):
    global voted
    if message.get("pre"):
        return pre_vote(message)
    if "ignores candidates" in STYLES and hears_leader():
        return None
    if "refuses candidates" in STYLES and hears_leader():
        return node.reply(message, term=term, vote_granted=False)
    see(message["term"])
    granted = message["term"] == term and voted in (None, message["candidate_id"]) and is_current(message)
    if granted and voted is None:
        voted = message["candidate_id"]
        persist()
        reset()
    return node.reply(message, term=term, vote_granted=granted)


def append(*requests):
    log.extend([term, request] for request in requests)
    persist()
    if "only with heartbeats" not in STYLES:
        beat()


def beat():
    if role == "leader":
        for other in node.others:
            push(other)


def push(other):
    before, asked = following[other] - 1, term
    entries = log[before + 1 :][: 1 if "one entry at a time" in STYLES else None]

    def pushed(reply):
        global commit
        see(reply["term"])
        if role != "leader" or asked != term:
            return
        answered_at[other], was = time.monotonic(), following[other]
        if reply["ok"]:
            match[other] = max(match[other], before + len(entries))
            following[other] = match[other] + 1
            best = sorted([len(log) - 1, *match.values()])[len(node.ids) // 2]
            if best > commit and log[best][0] == term:
                commit = best
                apply()
        elif before == was - 1:
            following[other] = max(1, before)
        if was != following[other] < len(log) and "only with heartbeats" not in STYLES:
            push(other)

    body = {"prev": before, "prev_term": log[before][0], "entries": entries, "commit": commit}
    node.call(other, "append_entries", pushed, term=term, **body)


@node.on("append_entries")
def append_entries(message):
    global role, leader, commit, heard_at, pre_votes
    see(message["term"])
    if message["term"] < term:
        return node.reply(message, term=term, ok=False)
    role, leader, heard_at, pre_votes = "follower", message["src"], time.monotonic(), None
    reset()
    before = message["prev"]
    if before >= len(log) or log[before][0] != message["prev_term"]:
        return node.reply(message, term=term, ok=False)
    for index, entry in enumerate(message["entries"], before + 1):
        if index >= len(log) or log[index][0] != entry[0]:
            log[index:] = [entry]
            persist()
    commit = max(commit, min(message["commit"], before + len(message["entries"])))
    apply()
    return node.reply(message, term=term, ok=True)


def execute(request):
    key = request["key"]
    if request["type"] != "write" and key not in store:
        return {"type": "error", "code": 20}
    if request["type"] == "read":
        return {"value": store[key]}
    if request["type"] == "cas" and store[key] != request["from"]:
        return {"type": "error", "code": 22}
    store[key] = request["to" if request["type"] == "cas" else "value"]
    return {}


def apply():
    global applied
    while applied < commit:
        applied += 1
        if request := log[applied][1]:
            name = request["src"], request["msg_id"]
            if name not in done:
                done[name] = execute(request)
            if name in waiting:
                node.reply(waiting.pop(name), **done[name])


@node.on("read")
@node.on("write")
@node.on("cas")
def take(message):
    if not leader and "tries again" not in STYLES:
        return node.refuse(message, 11, "no leader")
    waiting[message["src"], message["msg_id"]] = message
    return pass_on(message)


def pass_on(request):
    if (request["src"], request["msg_id"]) not in waiting:
        return
    if role == "leader":
        forward({"request": request})
    elif leader:
        node.send(leader, "forward", request=request)
    if "tries again" in STYLES:
        node.after(0.5, lambda: pass_on(request))


@node.on("forward")
def forward(message):
    if role == "leader" and [term, message["request"]] not in log:
        append(message["request"])


node.every(SHORTEST_S / 12, tick)
node.every(HEARTBEAT_S, beat)
node.run()
