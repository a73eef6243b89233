// Your program. README.md says what it must do, and node.rs what it can use.
#[macro_use]
mod node;
use node::Node;

/// What a node remembers. Your functions have it as node.state.
#[derive(Default)]
struct State {}

fn main() {
    let mut node = Node::new(State::default());
    node.on("ping", |node, message| {
        let text = format!("{} greets {}", node.id, message["src"].text());
        node.reply(&message, body! {"text": text});
    });
    node.run();
}
