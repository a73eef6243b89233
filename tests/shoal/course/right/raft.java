// Lab 14: the solution's Raft, in Java. An entry of the log is [term, request]; the first is none.
import java.util.*;

class Main {
    static final Node node = new Node();
    static long term;
    static String vote, leader, role = "follower";
    static List<List<Object>> log = new ArrayList<>(List.of(Arrays.asList(0L, null)));
    static double deadline;
    static int applied;
    static final Set<String> votes = new HashSet<>();
    static final Map<String, Integer> next = new HashMap<>(), match = new HashMap<>();
    static final Map<Object, Object> store = new HashMap<>();
    static final Map<Integer, Node.Body> clients = new HashMap<>();

    static void keep() { Node.save("raft", Node.Body.of("term", term, "vote", vote, "log", log)); }
    static boolean isMajority(long count) { return 2 * count > node.ids.size(); }
    static long termAt(int index) { return (Long) log.get(index).get(0); }
    static double now() { return System.nanoTime() / 1e9; }
    static void waitForLeader() { deadline = now() + 0.6 + 0.6 * Math.random(); }

    static Object[] fields(Node.Body body) {
        List<Object> all = new ArrayList<>();
        body.forEach((name, value) -> Collections.addAll(all, name, value));
        return all.toArray();
    }

    static void seeTerm(Node.Body message) {
        if (message.number("term") <= term) return;
        term = message.number("term");
        vote = leader = null;
        role = "follower";
        clients.clear();
        keep();
    }

    static void watchLeader() {
        if (role.equals("leader")) {
            waitForLeader();
        } else if (now() >= deadline) {
            term++;
            vote = node.id;
            role = "candidate";
            leader = null;
            votes.clear();
            votes.add(node.id);
            keep();
            waitForLeader();
            for (String other : node.others) {
                node.call(other, "request_vote", Main::countVote, "term", term, "candidate_id", node.id,
                    "last_log_index", log.size() - 1, "last_log_term", termAt(log.size() - 1));
            }
        }
        node.after(deadline - now(), Main::watchLeader);
    }

    static void requestVote(Node.Body message) {
        seeTerm(message);
        long newer = message.number("last_log_term") - termAt(log.size() - 1);
        boolean isCurrent = newer > 0 || newer == 0 && message.number("last_log_index") >= log.size() - 1;
        boolean isFree = vote == null || vote.equals(message.text("candidate_id"));
        boolean granted = message.number("term") == term && isFree && isCurrent;
        if (granted) {
            vote = message.text("candidate_id");
            keep();
            waitForLeader();
        }
        node.reply(message, "term", term, "vote_granted", granted);
    }

    static void countVote(Node.Body reply) {
        seeTerm(reply);
        if (!role.equals("candidate") || reply.number("term") != term || !reply.flag("vote_granted")) return;
        votes.add(reply.text("src"));
        if (!isMajority(votes.size())) return;
        role = "leader";
        for (String other : node.others) {
            next.put(other, log.size());
            match.put(other, 0);
        }
        replicateAll();
    }

    static void replicateAll() {
        if (role.equals("leader")) node.others.forEach(Main::replicate);
    }

    static void replicate(String other) {
        int before = next.get(other) - 1, last = log.size() - 1;
        long askedIn = term;
        node.call(other, "append_entries", reply -> {
            seeTerm(reply);
            if (term != askedIn) return;
            if (reply.flag("success")) {
                next.put(other, match.merge(other, last, Math::max) + 1);
                long copies = 1 + match.values().stream().filter(index -> index >= last).count();
                if (termAt(last) == term && isMajority(copies)) commit(last);
            } else {
                next.put(other, (int) Math.min(before, reply.number("length")));
                replicate(other);
            }
        }, "term", term, "committed", applied, "before", before, "before_term", termAt(before),
            "entries", log.subList(before + 1, log.size()));
    }

    static void appendEntries(Node.Body message) {
        seeTerm(message);
        int before = (int) message.number("before");
        List<List<Object>> entries = message.list("entries");
        boolean success = false;
        if (message.number("term") == term) {
            role = "follower";
            leader = message.text("src");
            waitForLeader();
            success = before < log.size() && termAt(before) == message.number("before_term");
        }
        if (success) {
            if (!log.subList(before + 1, Math.min(log.size(), before + 1 + entries.size())).equals(entries)) {
                log.subList(before + 1, log.size()).clear();
                log.addAll(entries);
                keep();
            }
            commit(Math.min(message.number("committed"), before + entries.size()));
        }
        node.reply(message, "term", term, "success", success, "length", log.size());
    }

    static void commit(long index) {
        while (applied < index) {
            Object[] answer = apply((Node.Body) log.get(++applied).get(1));
            if (clients.containsKey(applied)) node.reply(clients.remove(applied), answer);
        }
    }

    static Object[] apply(Node.Body request) {
        Object key = request.get("key");
        String kind = request.text("type");
        if (!kind.equals("write") && !store.containsKey(key)) return new Object[] {"type", "error", "code", 20};
        if (kind.equals("read")) return new Object[] {"value", store.get(key)};
        if (kind.equals("cas") && !store.get(key).equals(request.get("from"))) {
            return new Object[] {"type", "error", "code", 22};
        }
        store.put(key, request.get(kind.equals("cas") ? "to" : "value"));
        return new Object[0];
    }

    static void ask(Node.Body message) {
        if (role.equals("leader")) {
            if (log.stream().anyMatch(entry -> message.equals(entry.get(1)))) return;
            clients.put(log.size(), message);
            log.add(List.of(term, message));
            keep();
            replicateAll();
        } else if (node.ids.contains(message.text("src"))) {
            return;
        } else if (leader != null) {
            node.call(leader, message.text("type"), reply -> node.reply(message, fields(reply)), fields(message));
        } else {
            node.refuse(message, 11, "there is no leader");
        }
    }

    public static void main(String[] arguments) {
        Node.Body saved = Node.load("raft", Node.Body.of("term", term, "log", log));
        term = saved.number("term");
        vote = saved.text("vote");
        log = saved.list("log");
        node.on("init", message -> waitForLeader());
        node.on("status", message -> node.reply(message, "role", role));
        node.on("request_vote", Main::requestVote);
        node.on("append_entries", Main::appendEntries);
        for (String kind : List.of("read", "write", "cas")) node.on(kind, Main::ask);
        node.after(0.1, Main::watchLeader);
        node.every(0.2, Main::replicateAll);
        node.run();
    }
}
