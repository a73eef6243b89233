// For test_languages.py: shows its random numbers and clocks, and saves between its messages.
#[macro_use]
mod node;
use node::{load, save, Json, Node};
use std::io::Read;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64
}

/// Adds the bits of a function's results for many random numbers.
fn checksum(function: fn(f64) -> f64) -> i64 {
    (0..5000).map(|_| function(node::random()).to_bits() as u32 as i64).sum()
}

fn main() {
    let mut node = Node::new(now());
    node.on("init", |node, _| {
        let set: std::collections::HashSet<i64> = (0..890).collect();
        let mut bytes = [0; 8];
        std::fs::File::open("/dev/urandom").unwrap().read_exact(&mut bytes).unwrap();
        let values: Vec<Json> = vec![node::random().into(), i64::from_le_bytes(bytes).into()];
        let arithmetic = checksum(|x| 0.15 + 0.3 * x);
        let functions = checksum(|x| x.exp() + x.ln() + x.sin() + x.powf(1.7));
        node.send("c1", "drawn", body! {"values": values, "order": Vec::from_iter(set), "arithmetic": arithmetic, "functions": functions});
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
