// Lab 10: a few times a second, each other node gets the values of this node's clients that it has not confirmed.
import java.util.*;

class Main {
    static final Node node = new Node();
    static final Set<Long> known = new HashSet<>();
    static final Map<String, Set<Long>> unconfirmed = new HashMap<>();

    static void gossip(String name, Set<Long> waiting) {
        Set<Long> values = Set.copyOf(waiting);
        if (!values.isEmpty()) node.call(name, "gossip", reply -> waiting.removeAll(values), "values", values);
    }

    public static void main(String[] arguments) {
        node.on("init", message -> node.others.forEach(name -> unconfirmed.put(name, new HashSet<>())));
        node.on("topology", message -> node.reply(message));
        node.on("read", message -> node.reply(message, "messages", known));
        node.on("broadcast", message -> {
            known.add(message.number("message"));
            unconfirmed.values().forEach(waiting -> waiting.add(message.number("message")));
            node.reply(message);
        });
        node.on("gossip", message -> {
            known.addAll(message.list("values"));
            node.reply(message);
        });
        node.every(0.5, () -> unconfirmed.forEach(Main::gossip));
        node.run();
    }
}
