// Your program. README.md says what it must do, and Node.java what it can use.
public class Main {
    static final Node node = new Node();

    public static void main(String[] arguments) {
        node.on("ping", message -> node.reply(message, "text", node.id + " greets " + message.text("src")));
        node.run();
    }
}
