// Runs a Java program with one thread on virtual time. java.py redirects calls to this class, and turns.py
// drives it. Without SHOAL_START in the environment, each method does what the original does.
package shoal;

import java.io.*;
import java.lang.reflect.*;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.security.*;
import java.time.*;
import java.util.*;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.LongPredicate;
import jdk.internal.misc.Unsafe;

public final class Shim {
    /** How far each read of the clock advances it, so that a busy-wait loop terminates. */
    private static final long LOOK_NS = 1000;
    private static final long NEVER = -1;

    private static boolean isOn;
    private static long now, epoch;
    private static Random rng = new Random();
    private static InputStream responses;
    private static OutputStream steps;
    private static byte[] input = {};
    private static int taken;

    public static void main(String[] arguments) throws Throwable {
        String start = System.getenv("SHOAL_START");
        if (start != null) begin(start.split(" "));
        Class<?> program = Class.forName(System.getProperty("shoal.main"));
        Method main;
        try {
            main = program.getDeclaredMethod("main", String[].class);
        } catch (NoSuchMethodException absent) {
            main = program.getDeclaredMethod("main"); // since Java 25
        }
        main.setAccessible(true);
        try {
            Object instance = null;
            if (!Modifier.isStatic(main.getModifiers())) {
                Constructor<?> constructor = program.getDeclaredConstructor();
                constructor.setAccessible(true);
                instance = constructor.newInstance();
            }
            main.invoke(instance, main.getParameterCount() == 0 ? new Object[0] : new Object[] {arguments});
        } catch (InvocationTargetException thrown) {
            // A report shows the last lines, so they must not be those of this class and of reflection.
            StackTraceElement[] frames = thrown.getCause().getStackTrace();
            int count = Math.max(0, frames.length - thrown.getStackTrace().length);
            while (count > 0 && frames[count - 1].getClassName().contains(".reflect.")) count--;
            thrown.getCause().setStackTrace(Arrays.copyOf(frames, Math.min(count, 6)));
            throw thrown.getCause();
        }
    }

    private static void begin(String[] start) throws Exception {
        isOn = true;
        now = Long.parseLong(start[1]);
        epoch = Long.parseLong(start[2]);
        rng = new Random(Long.parseLong(start[3]));
        Unsafe unsafe = Unsafe.getUnsafe();
        FileDescriptor channel = new FileDescriptor();
        unsafe.putInt(channel, unsafe.objectFieldOffset(FileDescriptor.class, "fd"), Integer.parseInt(start[0]));
        responses = new BufferedInputStream(new FileInputStream(channel));
        steps = new FileOutputStream(channel);
        ThreadLocalRandom.current();
        long seed = unsafe.objectFieldOffset(Thread.class, "threadLocalRandomSeed");
        unsafe.putLong(Thread.currentThread(), seed, rng.nextLong());
        // These two decide the order of Set.of and Map.of.
        Class<?> collections = Class.forName("java.util.ImmutableCollections");
        Field salt = collections.getDeclaredField("SALT32L"), reverse = collections.getDeclaredField("REVERSE");
        unsafe.putLong(unsafe.staticFieldBase(salt), unsafe.staticFieldOffset(salt), rng.nextLong() >>> 32);
        unsafe.putBoolean(unsafe.staticFieldBase(reverse), unsafe.staticFieldOffset(reverse), rng.nextBoolean());
        System.setIn(new Input());
        System.setOut(new PrintStream(new Output(), true, StandardCharsets.UTF_8));
        step("ready", new byte[0]);
    }

    // --- steps ------------------------------------------------------------------------------------

    /** Reports a step, and waits for the response. */
    private static void step(String kind, byte[] rest) {
        try {
            ByteArrayOutputStream step = new ByteArrayOutputStream();
            step.write((kind + " " + now + " ").getBytes(StandardCharsets.UTF_8));
            step.write(rest);
            step.write('\n');
            step.writeTo(steps);
            now = Math.max(now, number());
            int size = (int) number(), left = input.length - taken;
            if (size > 0) {
                input = Arrays.copyOfRange(input, taken, input.length + size);
                taken = 0;
                responses.readNBytes(input, left, size);
            }
        } catch (IOException ended) {
            Runtime.getRuntime().halt(1);
        }
    }

    private static long number() throws IOException {
        long number = 0;
        for (int sign; (sign = responses.read()) != ' ' && sign != '\n'; number = number * 10 + sign - '0') {
            if (sign < 0) throw new EOFException();
        }
        return number;
    }

    private static void idle(long wake) {
        step("idle", Long.toString(wake).getBytes(StandardCharsets.UTF_8));
    }

    private static long later(long nanoseconds) {
        return now + Math.min(nanoseconds, Long.MAX_VALUE / 2);
    }

    /** Java cannot wait for stdin with a timeout. So `test` waits for input, that many nanoseconds. */
    private static final class Input extends InputStream implements LongPredicate {
        public boolean test(long nanoseconds) {
            for (long until = later(nanoseconds); taken == input.length && now < until; ) idle(until);
            return taken < input.length;
        }

        public int available() {
            if (taken == input.length) idle(now); // a loop that polls must let time pass
            return input.length - taken;
        }

        public int read() {
            while (taken == input.length) idle(NEVER);
            return input[taken++] & 0xff;
        }

        public int read(byte[] into, int offset, int length) {
            while (length > 0 && taken == input.length) idle(NEVER);
            int count = Math.min(length, input.length - taken);
            System.arraycopy(input, taken, into, offset, count);
            taken += count;
            return count;
        }
    }

    private static final class Output extends OutputStream {
        private final ByteArrayOutputStream line = new ByteArrayOutputStream();

        public void write(int sign) {
            if (sign != '\n') {
                line.write(sign);
                return;
            }
            step("line", line.toByteArray());
            line.reset();
        }
    }

    public static Path move(Path from, Path to, CopyOption... options) throws IOException {
        Files.move(from, to, options);
        if (isOn) step("write", new byte[0]);
        return to;
    }

    // --- time -------------------------------------------------------------------------------------

    public static long nanoTime() { return isOn ? now += LOOK_NS : System.nanoTime(); }
    public static long currentTimeMillis() { return nowInstant().toEpochMilli(); }
    public static Instant nowInstant() { return isOn ? Instant.ofEpochSecond(0, epoch + nanoTime()) : Instant.now(); }
    public static LocalTime nowLocalTime() { return nowLocalDateTime().toLocalTime(); }
    public static Date newDate() { return new Date(currentTimeMillis()); }
    public static Clock systemUTC() { return new VirtualClock(ZoneOffset.UTC); }
    public static void sleep(long milliseconds) throws InterruptedException { sleep(milliseconds, 0); }

    public static LocalDateTime nowLocalDateTime() {
        return LocalDateTime.ofInstant(nowInstant(), isOn ? ZoneOffset.UTC : ZoneId.systemDefault());
    }

    public static void sleep(long milliseconds, int nanoseconds) throws InterruptedException {
        if (!isOn || milliseconds < 0) {
            Thread.sleep(milliseconds, nanoseconds);
            return;
        }
        long until = later(Math.min(milliseconds, 1L << 40) * 1_000_000 + nanoseconds);
        do idle(until); while (now < until);
    }

    private static final class VirtualClock extends Clock {
        private final ZoneId zone;

        VirtualClock(ZoneId zone) { this.zone = zone; }
        public ZoneId getZone() { return zone; }
        public Clock withZone(ZoneId other) { return new VirtualClock(other); }
        public Instant instant() { return nowInstant(); }
    }

    // --- random numbers ---------------------------------------------------------------------------

    public static double random() { return rng.nextDouble(); }
    public static void shuffle(List<?> list) { Collections.shuffle(list, rng); }
    public static Random newRandom() { return new Random(rng.nextLong()); }
    public static SplittableRandom newSplittableRandom() { return new SplittableRandom(rng.nextLong()); }

    public static UUID randomUUID() {
        if (!isOn) return UUID.randomUUID();
        return new UUID(rng.nextLong() & ~0xf000L | 0x4000L, rng.nextLong() >>> 2 | Long.MIN_VALUE);
    }

    public static SecureRandom newSecureRandom() throws NoSuchAlgorithmException {
        if (!isOn) return new SecureRandom();
        SecureRandom seeded = SecureRandom.getInstance("SHA1PRNG");
        seeded.setSeed(rng.nextLong() | 1); // it ignores 0
        return seeded;
    }
}
