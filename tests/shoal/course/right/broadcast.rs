// Lab 10: a few times a second, each other node gets the values of this node's clients that it has not confirmed.
#[macro_use]
mod node;
use node::{Json, Node};
use std::collections::{HashMap, HashSet};

#[derive(Default)]
struct State {
    known: HashSet<i64>,
    unconfirmed: HashMap<String, HashSet<i64>>,
}

fn gossip(node: &mut Node<State>) {
    for (name, values) in node.state.unconfirmed.clone() {
        if !values.is_empty() {
            let (receiver, fields) = (name.clone(), body! {"values": Vec::from_iter(&values)});
            let confirmed = move |node: &mut Node<State>, _| {
                node.state.unconfirmed.get_mut(&name).unwrap().retain(|value| !values.contains(value))
            };
            node.call(&receiver, "gossip", confirmed, fields);
        }
    }
}

fn main() {
    let mut node = Node::new(State::default());
    node.on("topology", |node, message| node.reply(&message, body! {}));
    node.on("read", |node, message| node.reply(&message, body! {"messages": Vec::from_iter(&node.state.known)}));
    node.on("broadcast", |node, message| {
        let value = message["message"].int();
        node.state.known.insert(value);
        for name in &node.others {
            node.state.unconfirmed.entry(name.clone()).or_default().insert(value);
        }
        node.reply(&message, body! {});
    });
    node.on("gossip", |node, message| {
        node.state.known.extend(message["values"].list().iter().map(Json::int));
        node.reply(&message, body! {});
    });
    node.every(0.5, gossip);
    node.run();
}
