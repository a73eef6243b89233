// Reads and writes the messages of a node. You need not change this file.
//
//   node.on("ping", message -> ...)                     message is the body; message.text("src") has sent it
//   node.reply(message, "count", 1)                     answers with {"type": "ping_ok", "count": 1}
//   node.send("n2", "news", "count", 1)                 expects no answer
//   node.call("n2", "ping", reply -> ..., "count", 1)   the function runs if an answer comes
//   node.refuse(message, 11, "not now")                 answers with an error
//   node.after(0.5, () -> ...)                          once, in half a second
//   node.every(0.5, () -> ...)                          again and again
//   node.id, node.ids, node.others                      this node, all nodes, and all but this one
//   node.run()
//
//   message.text("type"), message.number("count")       a field; also flag, body, and get for any value
//   List<Long> values = message.list("values")
//   Node.save(name, value), Node.load(name, 0L)         a file that outlives a crash
//
// You can send and save null, booleans, numbers, strings, collections and maps. They come back as Boolean, Long,
// Double, String, List and Node.Body, which is a Map. So a whole number is a Long, and never an Integer.
//
// Your functions run one after the other, so you need no locks. None of them may wait. Start no threads: a
// program with threads runs in real time. The names are known when the message "init" has come:
// node.on("init", ...) runs then. Node.log(...) prints; System.out is only for messages.

import java.io.*;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.*;
import java.util.function.*;

public class Node {
    /** Calls without an answer. Beyond this, the oldest is forgotten. */
    private static final int CALLS_MAX = 10_000;

    public String id = "";
    public List<String> ids = List.of(), others = List.of();

    private final Map<String, Consumer<Body>> handlers = new HashMap<>();
    private final Map<Long, Consumer<Body>> calls = new HashMap<>();
    private final PriorityQueue<Alarm> alarms = new PriorityQueue<>();
    private long alarmsSet;
    // An answer to a call from before a crash must not fit a new call.
    private long number = System.currentTimeMillis() * 1000;

    /** The fields of a message, or of another JSON object. */
    @SuppressWarnings({"unchecked", "serial"})
    public static class Body extends LinkedHashMap<String, Object> {
        /** Body.of("count", 1, "text", "hello") */
        public static Body of(Object... fields) {
            Body body = new Body();
            for (int at = 0; at < fields.length; at += 2) body.put((String) fields[at], fields[at + 1]);
            return body;
        }

        public Body with(String name, Object value) { put(name, value); return this; }
        public String text(String name) { return (String) get(name); }
        public long number(String name) { return ((Number) get(name)).longValue(); }
        public boolean flag(String name) { return Boolean.TRUE.equals(get(name)); }
        public Body body(String name) { return (Body) get(name); }
        public <T> List<T> list(String name) { return (List<T>) get(name); }
    }

    private record Alarm(long at, long number, Runnable function) implements Comparable<Alarm> {
        public int compareTo(Alarm other) { return Long.signum(at != other.at ? at - other.at : number - other.number); }
    }

    public void on(String kind, Consumer<Body> handler) { handlers.put(kind, handler); }

    public void send(String receiver, String kind, Object... fields) {
        write(receiver, Body.of(fields).with("type", kind));
    }

    public void call(String receiver, String kind, Consumer<Body> answered, Object... fields) {
        calls.put(++number, answered);
        calls.remove(number - CALLS_MAX);
        write(receiver, Body.of(fields).with("type", kind).with("msg_id", number));
    }

    public void reply(Body message, Object... fields) {
        Body body = Body.of(fields).with("in_reply_to", message.get("msg_id"));
        body.putIfAbsent("type", message.text("type") + "_ok");
        write(message.text("src"), body);
    }

    public void refuse(Body message, int code, String text) {
        reply(message, "type", "error", "code", code, "text", text);
    }

    public void after(double seconds, Runnable function) {
        alarms.add(new Alarm(System.nanoTime() + (long) (seconds * 1e9), ++alarmsSet, function));
    }

    public void every(double seconds, Runnable function) {
        after(seconds, () -> {
            every(seconds, function);
            function.run();
        });
    }

    public void run() {
        ByteArrayOutputStream line = new ByteArrayOutputStream();
        byte[] piece = new byte[65536];
        try {
            while (true) {
                if (!id.isEmpty() && !alarms.isEmpty() && !hasInputBefore(alarms.peek().at)) {
                    alarms.poll().function.run();
                    continue;
                }
                int size = System.in.read(piece);
                if (size < 0) return;
                for (int at = 0; at < size; at++) {
                    if (piece[at] != '\n') {
                        line.write(piece[at]);
                        continue;
                    }
                    Body whole = (Body) new Parser(line.toString(StandardCharsets.UTF_8)).value();
                    line.reset();
                    receive(whole.body("body").with("src", whole.get("src")));
                }
            }
        } catch (IOException | InterruptedException problem) {
            throw new IllegalStateException(problem);
        }
    }

    private static boolean hasInputBefore(long time) throws IOException, InterruptedException {
        for (long left; (left = time - System.nanoTime()) > 0; ) {
            // On virtual time, Shoal's System.in can wait with a timeout. The real one cannot.
            if (System.in instanceof LongPredicate waits) return waits.test(left);
            if (System.in.available() > 0) return true;
            Thread.sleep(1);
        }
        return false;
    }

    private void receive(Body message) {
        String kind = message.text("type");
        if (message.containsKey("in_reply_to")) {
            Consumer<Body> answered = calls.remove(message.get("in_reply_to"));
            if (answered != null) answered.accept(message);
        } else if (kind.equals("init")) {
            id = message.text("node_id");
            ids = message.list("node_ids");
            others = new ArrayList<>(ids);
            others.remove(id);
            if (handlers.containsKey(kind)) handlers.get(kind).accept(message);
            reply(message);
        } else if (handlers.containsKey(kind)) {
            handlers.get(kind).accept(message);
        } else {
            refuse(message, 10, "the program has no function for " + kind);
        }
    }

    private void write(String receiver, Body body) {
        System.out.println(json(Body.of("src", id, "dest", receiver, "body", body)));
    }

    /** Prints something for yourself. `shoal lab run` shows it. */
    public static void log(Object... values) {
        StringJoiner line = new StringJoiner(" ");
        for (Object value : values) line.add(String.valueOf(value));
        System.err.println(line);
    }

    /** Keeps a value as JSON, whole or not at all. */
    public static void save(String name, Object value) {
        try {
            Path written = Files.writeString(Path.of(name + ".new"), json(value));
            Files.move(written, Path.of(name + ".json"), StandardCopyOption.ATOMIC_MOVE);
        } catch (IOException problem) {
            throw new UncheckedIOException(problem);
        }
    }

    /** Returns what was saved last. */
    @SuppressWarnings("unchecked")
    public static <T> T load(String name, T fallback) {
        try {
            return (T) new Parser(Files.readString(Path.of(name + ".json"))).value();
        } catch (NoSuchFileException absent) {
            return fallback;
        } catch (IOException problem) {
            throw new UncheckedIOException(problem);
        }
    }

    // --- JSON -------------------------------------------------------------------------------------

    public static String json(Object value) {
        if (value == null || value instanceof Number || value instanceof Boolean) return String.valueOf(value);
        if (value instanceof Map<?, ?> map) {
            StringJoiner all = new StringJoiner(",", "{", "}");
            for (var one : map.entrySet()) all.add(json(String.valueOf(one.getKey())) + ":" + json(one.getValue()));
            return all.toString();
        }
        if (value instanceof Collection<?> items) {
            StringJoiner all = new StringJoiner(",", "[", "]");
            for (Object item : items) all.add(json(item));
            return all.toString();
        }
        if (!(value instanceof String text)) {
            throw new IllegalArgumentException("JSON has no " + value.getClass().getSimpleName() + ": use a List or a Map");
        }
        StringBuilder quoted = new StringBuilder("\"");
        for (char sign : text.toCharArray()) {
            if (sign >= ' ' && sign <= '~' && sign != '"' && sign != '\\') quoted.append(sign);
            else quoted.append("\\u").append(Integer.toHexString(0x10000 + sign), 1, 5);
        }
        return quoted.append('"').toString();
    }

    /** Reads valid JSON. */
    private static class Parser {
        private final String text;
        private int at;

        Parser(String text) { this.text = text; }

        Object value() {
            if (takes('{')) {
                Body body = new Body();
                while (!takes('}')) body.put((String) value(), value());
                return body;
            }
            if (takes('[')) {
                List<Object> items = new ArrayList<>();
                while (!takes(']')) items.add(value());
                return items;
            }
            if (takes('"')) return string();
            int begin = at;
            while (at < text.length() && ",]} \t\r\n".indexOf(text.charAt(at)) < 0) at++;
            String word = text.substring(begin, at);
            if (word.equals("null")) return null;
            if (word.equals("true") || word.equals("false")) return word.equals("true");
            try {
                return Long.valueOf(word);
            } catch (NumberFormatException fraction) {
                return Double.valueOf(word);
            }
        }

        private boolean takes(char sign) {
            while (",: \t\r\n".indexOf(text.charAt(at)) >= 0) at++;
            if (text.charAt(at) != sign) return false;
            at++;
            return true;
        }

        private String string() {
            StringBuilder found = new StringBuilder();
            for (char sign; (sign = text.charAt(at++)) != '"'; found.append(sign)) {
                if (sign != '\\') continue;
                sign = text.charAt(at++);
                if (sign == 'u') sign = (char) Integer.parseInt(text, at, at += 4, 16);
                else if ("bfnrt".indexOf(sign) >= 0) sign = "\b\f\n\r\t".charAt("bfnrt".indexOf(sign));
            }
            return found.toString();
        }
    }
}
