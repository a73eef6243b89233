import java.util.UUID;
import java.util.concurrent.locks.LockSupport;

/** Prints all that differs between two ordinary runs, and then waits for a second in several ways. */
public class Probe {
    static void waited(String how) {
        System.out.println("waited " + how + " " + System.currentTimeMillis() / 1000);
    }

    public static void main(String[] words) throws Exception {
        StringBuffer order = new StringBuffer();
        for (char name : "abcd".toCharArray()) new Thread(() -> order.append(name)).start();
        Thread.sleep(100);
        System.out.println("luck " + order + " " + UUID.randomUUID() + " " + new Object() + " " + System.nanoTime());
        while (true) {
            Thread.sleep(1000);
            waited("sleep");
            LockSupport.parkUntil(System.currentTimeMillis() + 1000);
            waited("park");
            synchronized (order) {
                order.wait(1000);
            }
            waited("monitor");
        }
    }
}
