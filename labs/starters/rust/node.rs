//! Reads and writes the messages of a node. You need not change this file.
//!
//!     let mut node = Node::new(state);                       your functions have it as node.state
//!     node.on("ping", |node, message| ...)                   message is the body; message["src"] has sent it
//!     node.reply(&message, body! {"count": 1})               answers with {"type": "ping_ok", "count": 1}
//!     node.send("n2", "news", body! {"count": 1})            expects no answer
//!     node.call("n2", "ping", |node, reply| ..., body! {})   the function runs if an answer comes
//!     node.refuse(&message, 11, "not now")                   answers with an error
//!     node.after(0.5, |node| ...)                            once, in half a second
//!     node.every(0.5, |node| ...)                            again and again
//!     node.id, node.ids, node.others                         this node, all nodes, and all but this one
//!     node.run()
//!
//!     message["count"].int()                                 a field; also text, float, flag, list and fields
//!     node::save(name, value), node::load(name, 0)           a file that outlives a crash
//!
//! Your functions run one after the other. None of them may wait. Start no threads: a program with threads runs
//! in real time. The names are known when the message "init" has come: node.on("init", ...) runs then.
//! eprintln! prints; println! is only for messages. node::random() is a number from 0 to 1.
#![allow(dead_code)]

use std::collections::{hash_map::RandomState, BTreeMap};
use std::hash::{BuildHasher, Hasher};
use std::io::{ErrorKind, Read};
use std::os::raw::{c_int, c_ulong};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{fmt, fs, rc::Rc};

/// Calls without an answer. Beyond this, the oldest is forgotten.
const CALLS_MAX: i64 = 10_000;

/// Makes a JSON object: body! {"count": 1, "text": "hello"}
macro_rules! body {
    ($($name:literal: $value:expr),* $(,)?) => {
        $crate::node::Json::Object([$(($name.to_string(), $crate::node::Json::from($value))),*].into())
    };
}

pub struct Node<S> {
    pub id: String,
    pub ids: Vec<String>,
    pub others: Vec<String>,
    pub state: S,
    handlers: BTreeMap<String, Rc<dyn Fn(&mut Self, Json)>>,
    calls: BTreeMap<i64, Box<dyn FnOnce(&mut Self, Json)>>,
    timers: BTreeMap<(Instant, u64), Box<dyn FnOnce(&mut Self)>>,
    timers_set: u64,
    number: i64,
}

impl<S: 'static> Node<S> {
    pub fn new(state: S) -> Self {
        // An answer to a call from before a crash must not fit a new call.
        let number = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_micros() as i64;
        let (id, ids, others, handlers, calls, timers) = Default::default();
        Node { id, ids, others, state, handlers, calls, timers, timers_set: 0, number }
    }

    pub fn on(&mut self, kind: &str, handler: impl Fn(&mut Self, Json) + 'static) {
        self.handlers.insert(kind.to_string(), Rc::new(handler));
    }

    pub fn send(&self, receiver: &str, kind: &str, fields: Json) {
        println!("{}", body! {"src": &self.id, "dest": receiver, "body": fields.with("type", kind)});
    }

    pub fn call(&mut self, receiver: &str, kind: &str, answered: impl FnOnce(&mut Self, Json) + 'static, fields: Json) {
        self.number += 1;
        self.calls.insert(self.number, Box::new(answered));
        self.calls.remove(&(self.number - CALLS_MAX));
        self.send(receiver, kind, fields.with("msg_id", self.number));
    }

    pub fn reply(&self, message: &Json, fields: Json) {
        let kind = match &fields["type"] {
            Json::Text(kind) => kind.clone(),
            _ => format!("{}_ok", message["type"].text()),
        };
        self.send(message["src"].text(), &kind, fields.with("in_reply_to", &message["msg_id"]));
    }

    pub fn refuse(&self, message: &Json, code: i64, text: &str) {
        self.reply(message, body! {"type": "error", "code": code, "text": text});
    }

    pub fn after(&mut self, seconds: f64, function: impl FnOnce(&mut Self) + 'static) {
        self.timers_set += 1;
        let at = Instant::now() + Duration::from_secs_f64(seconds.max(0.0));
        self.timers.insert((at, self.timers_set), Box::new(function));
    }

    pub fn every(&mut self, seconds: f64, function: impl Fn(&mut Self) + 'static) {
        self.repeat(seconds, Rc::new(function));
    }

    fn repeat(&mut self, seconds: f64, function: Rc<dyn Fn(&mut Self)>) {
        self.after(seconds, move |node| {
            node.repeat(seconds, function.clone());
            function(node);
        });
    }

    pub fn run(&mut self) {
        // The piece is larger than the buffer of stdin, so that no input waits there, unseen by poll.
        let (mut rest, mut piece) = (Vec::new(), vec![0; 65536]);
        loop {
            let next = self.timers.keys().next().copied().filter(|_| !self.id.is_empty());
            let wait = next.map(|(at, _)| at.saturating_duration_since(Instant::now()));
            if wait == Some(Duration::ZERO) {
                self.timers.remove(&next.unwrap()).unwrap()(self);
            } else if has_input_within(wait) {
                match std::io::stdin().read(&mut piece).unwrap() {
                    0 => return,
                    size => rest.extend_from_slice(&piece[..size]),
                }
                while let Some(end) = rest.iter().position(|sign| *sign == b'\n') {
                    let whole = Json::parse(&String::from_utf8(rest.drain(..=end).collect()).unwrap());
                    self.receive(whole["body"].clone().with("src", &whole["src"]));
                }
            }
        }
    }

    fn receive(&mut self, message: Json) {
        let kind = message["type"].text();
        let handler = self.handlers.get(kind).cloned();
        if let Some(number) = message.fields().get("in_reply_to") {
            if let Some(answered) = if let Json::Int(number) = number { self.calls.remove(number) } else { None } {
                answered(self, message);
            }
        } else if kind == "init" {
            self.id = message["node_id"].text().to_string();
            self.ids = message["node_ids"].list().iter().map(|name| name.text().to_string()).collect();
            self.others = self.ids.iter().filter(|name| **name != self.id).cloned().collect();
            if let Some(handler) = handler {
                handler(self, message.clone());
            }
            self.reply(&message, body! {});
        } else if let Some(handler) = handler {
            handler(self, message);
        } else {
            self.refuse(&message, 10, &format!("the program has no function for {}", kind));
        }
    }
}

fn has_input_within(wait: Option<Duration>) -> bool {
    #[repr(C)]
    struct Polled(c_int, i16, i16);
    extern "C" {
        fn poll(files: *mut Polled, count: c_ulong, milliseconds: c_int) -> c_int;
    }
    let milliseconds = wait.map_or(-1, |wait| ((wait.as_nanos() + 999_999) / 1_000_000).min(60_000) as c_int);
    unsafe { poll(&mut Polled(0, 1, 0), 1, milliseconds) > 0 }
}

/// Keeps a value as JSON, whole or not at all.
pub fn save(name: &str, value: impl Into<Json>) {
    fs::write(format!("{}.new", name), value.into().to_string()).unwrap();
    fs::rename(format!("{}.new", name), format!("{}.json", name)).unwrap();
}

/// Returns what was saved last.
pub fn load(name: &str, fallback: impl Into<Json>) -> Json {
    match fs::read_to_string(format!("{}.json", name)) {
        Err(problem) if problem.kind() == ErrorKind::NotFound => fallback.into(),
        text => Json::parse(&text.unwrap()),
    }
}

/// Returns a random number, at least 0 and less than 1.
pub fn random() -> f64 {
    (RandomState::new().build_hasher().finish() >> 11) as f64 / (1u64 << 53) as f64
}

// --- JSON -----------------------------------------------------------------------------------------

#[derive(Clone, Debug, Default, PartialEq)]
pub enum Json {
    #[default]
    Null,
    Flag(bool),
    Int(i64),
    Float(f64),
    Text(String),
    List(Vec<Json>),
    Object(BTreeMap<String, Json>),
}

type Signs<'a> = std::iter::Peekable<std::str::Chars<'a>>;

impl Json {
    #[track_caller]
    pub fn int(&self) -> i64 {
        if let Json::Int(value) = self { *value } else { panic!("{} is no whole number", self) }
    }

    #[track_caller]
    pub fn float(&self) -> f64 {
        if let Json::Float(value) = self { *value } else { self.int() as f64 }
    }

    pub fn flag(&self) -> bool {
        *self == Json::Flag(true)
    }

    #[track_caller]
    pub fn text(&self) -> &str {
        if let Json::Text(value) = self { value } else { panic!("{} is no text", self) }
    }

    #[track_caller]
    pub fn list(&self) -> &[Json] {
        if let Json::List(value) = self { value } else { panic!("{} is no list", self) }
    }

    #[track_caller]
    pub fn fields(&self) -> &BTreeMap<String, Json> {
        if let Json::Object(value) = self { value } else { panic!("{} is no object", self) }
    }

    /// Returns the object with one more field.
    #[track_caller]
    pub fn with(self, name: &str, value: impl Into<Json>) -> Json {
        let mut fields = if let Json::Object(fields) = self { fields } else { panic!("{} is no object", self) };
        fields.insert(name.to_string(), value.into());
        Json::Object(fields)
    }

    /// Reads valid JSON.
    pub fn parse(text: &str) -> Json {
        Json::next(&mut text.chars().peekable())
    }

    fn next(signs: &mut Signs) -> Json {
        fn takes(signs: &mut Signs, sign: char) -> bool {
            while signs.next_if(|next| ",: \t\r\n".contains(*next)).is_some() {}
            signs.next_if_eq(&sign).is_some()
        }
        if takes(signs, '{') {
            let field = || (!takes(signs, '}')).then(|| (Json::next(signs).text().to_string(), Json::next(signs)));
            return Json::Object(std::iter::from_fn(field).collect());
        }
        if takes(signs, '[') {
            return Json::List(std::iter::from_fn(|| (!takes(signs, ']')).then(|| Json::next(signs))).collect());
        }
        if takes(signs, '"') {
            return Json::Text(Json::rest_of_text(signs));
        }
        let word: String = std::iter::from_fn(|| signs.next_if(|next| !",]} \t\r\n".contains(*next))).collect();
        match word.as_str() {
            "null" => Json::Null,
            "true" | "false" => Json::Flag(word == "true"),
            _ => word.parse().map_or_else(|_| Json::Float(word.parse().unwrap()), Json::Int),
        }
    }

    fn rest_of_text(signs: &mut Signs) -> String {
        let mut units = Vec::new();
        loop {
            match signs.next().unwrap() {
                '"' => return String::from_utf16_lossy(&units),
                '\\' => units.push(match signs.next().unwrap() {
                    'u' => u16::from_str_radix(&signs.take(4).collect::<String>(), 16).unwrap(),
                    sign => "bfnrt".find(sign).map_or(sign as u16, |at| [8, 12, 10, 13, 9][at]),
                }),
                sign => units.extend_from_slice(sign.encode_utf16(&mut [0; 2])),
            }
        }
    }
}

/// A field that is absent is Json::Null.
impl std::ops::Index<&str> for Json {
    type Output = Json;

    #[track_caller]
    fn index(&self, name: &str) -> &Json {
        self.fields().get(name).unwrap_or(&Json::Null)
    }
}

impl fmt::Display for Json {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        let escaped = |sign: char| match sign {
            '\0'..='\x1f' | '"' | '\\' => format!("\\u{:04x}", sign as u32),
            _ => sign.to_string(),
        };
        let field = |(name, value): (&String, &Json)| format!("{}:{}", Json::from(name), value);
        match self {
            Json::Null => write!(out, "null"),
            Json::Flag(value) => write!(out, "{}", value),
            Json::Int(value) => write!(out, "{}", value),
            Json::Float(value) => write!(out, "{:?}", value),
            Json::Text(text) => write!(out, "\"{}\"", text.chars().map(escaped).collect::<String>()),
            Json::List(items) => write!(out, "[{}]", items.iter().map(Json::to_string).collect::<Vec<_>>().join(",")),
            Json::Object(fields) => write!(out, "{{{}}}", fields.iter().map(field).collect::<Vec<_>>().join(",")),
        }
    }
}

macro_rules! convert {
    ($($kind:ty: $value:ident => $json:expr;)*) => {
        $(impl From<$kind> for Json { fn from($value: $kind) -> Json { $json } })*
    };
}

convert! {
    bool: value => Json::Flag(value);
    i32: value => Json::Int(value as i64);
    i64: value => Json::Int(value);
    u32: value => Json::Int(value as i64);
    u64: value => Json::Int(value as i64);
    usize: value => Json::Int(value as i64);
    f64: value => Json::Float(value);
    &str: value => Json::Text(value.to_string());
    String: value => Json::Text(value);
}

impl<T: Clone + Into<Json>> From<&T> for Json {
    fn from(value: &T) -> Json {
        value.clone().into()
    }
}

impl<T: Into<Json>> From<Option<T>> for Json {
    fn from(value: Option<T>) -> Json {
        value.map_or(Json::Null, T::into)
    }
}

impl<T: Into<Json>> From<Vec<T>> for Json {
    fn from(items: Vec<T>) -> Json {
        Json::List(items.into_iter().map(T::into).collect())
    }
}

impl<T: Into<Json>> From<BTreeMap<String, T>> for Json {
    fn from(fields: BTreeMap<String, T>) -> Json {
        Json::Object(fields.into_iter().map(|(name, value)| (name, value.into())).collect())
    }
}
