/** Ends in the way that its argument names. */
public class Main {
    static final String MESSAGE = "invalid state";

    static void fail() {
        throw new IllegalStateException(MESSAGE);
    }

    public static void main(String[] arguments) throws Exception {
        switch (arguments[0]) {
            case "throw" -> fail();
            case "caused" -> throw new RuntimeException("outer", new java.io.IOException(MESSAGE));
            case "assert" -> { assert false : MESSAGE; }
            case "overflow" -> main(arguments);
            case "renamed" -> {
                Thread.currentThread().setName("server");
                fail();
            }
            case "logged" -> new IllegalStateException(MESSAGE).printStackTrace();
            case "thread" -> {
                Thread worker = new Thread(Main::fail);
                worker.start();
                worker.join();
            }
        }
        System.exit(1);
    }
}
