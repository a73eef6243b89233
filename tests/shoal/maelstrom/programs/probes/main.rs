// For test_languages.py: shows its random numbers and clocks, and saves between its messages.
#[macro_use]
mod node;
use node::{load, save, Json, Node};
use std::io::Read;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64
}

fn main() {
    let mut node = Node::new(now());
    node.on("init", |node, _| {
        let set: std::collections::HashSet<i64> = (0..40).collect();
        let mut bytes = [0; 8];
        std::fs::File::open("/dev/urandom").unwrap().read_exact(&mut bytes).unwrap();
        let values: Vec<Json> = vec![node::random().into(), Vec::from_iter(set).into(), i64::from_le_bytes(bytes).into()];
        node.send("c1", "drawn", body! {"values": values});
        save("count", load("count", 0).int() + 1);
        std::thread::sleep(Duration::from_millis(50));
        node.after(0.2, |node| {
            node.send("c1", "clock", body! {"begun": node.state, "now": now()});
            save("count", load("count", 0).int() + 1);
        });
    });
    node.on("echo", |node, message| node.reply(&message, body! {"echo": &message["echo"]}));
    node.run();
}
