// For test_languages.py: shows its random numbers and clocks, and saves between its messages.
import java.util.*;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.*;

public class Main {
    static final long begun = System.currentTimeMillis();
    static final Node node = new Node();

    /** Adds the bits of a function's results for many random numbers. */
    static long checksum(java.util.function.DoubleUnaryOperator function) {
        return DoubleStream.generate(() -> Math.random()).limit(5000).map(function).mapToLong(Double::doubleToLongBits).sum();
    }

    public static void main(String[] arguments) {
        node.on("init", message -> {
            List<Integer> numbers = IntStream.range(0, 200).map(n -> 2 * n).boxed().collect(Collectors.toList());
            Set<Integer> set = Set.copyOf(numbers);
            Collections.shuffle(numbers);
            node.send("c1", "drawn", "values", List.of(
                Math.random(), new Random().nextLong(), ThreadLocalRandom.current().nextLong(), numbers,
                UUID.randomUUID().toString(), new java.security.SecureRandom().nextLong(),
                new SplittableRandom().nextLong()), "order", set, "hash", new Object().hashCode(),
                "arithmetic", checksum(x -> 0.15 + 0.3 * x),
                "functions", checksum(x -> Math.exp(x) + Math.log(x) + Math.sin(x) + Math.pow(x, 1.7)));
            Node.save("count", Node.load("count", 0L) + 1);
            node.after(0.25, () -> {
                node.send("c1", "clock", "begun", begun, "now", java.time.Instant.now().toEpochMilli());
                Node.save("count", Node.load("count", 0L) + 1);
            });
        });
        node.on("echo", message -> node.reply(message, "echo", message.get("echo")));
        node.run();
    }
}
