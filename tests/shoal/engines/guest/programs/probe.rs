//! Prints all that differs between two ordinary runs.
use std::{collections::HashSet, sync::mpsc, thread, time};

fn main() {
    let (sender, receiver) = mpsc::channel();
    for name in (0..9).collect::<HashSet<_>>() {
        let sender = sender.clone();
        thread::spawn(move || sender.send(name));
    }
    let order: Vec<_> = receiver.iter().take(9).collect();
    println!("luck {:?} {:?}", order, time::SystemTime::now());
    thread::sleep(time::Duration::from_secs(3600));
}
