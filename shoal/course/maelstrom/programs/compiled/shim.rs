//! Runs a Rust program with one thread on virtual time. rust.py links this file in, and turns.py drives it.
//!
//! Each function here takes the place of the C library's. Without SHOAL_START, it calls that one.

use std::mem::ManuallyDrop;
use std::os::raw::{c_char, c_int, c_ulong, c_void};
use std::os::unix::{fs::MetadataExt, io::FromRawFd};

/// How far each read of the clock advances it, so that a busy-wait loop terminates.
const LOOK_NS: i64 = 1000;
const SECOND: i64 = 1_000_000_000;
const NEVER: i64 = -1;
const POLLIN: i16 = 1;
/// The device numbers of /dev/random and /dev/urandom.
const RANDOM_DEVICES: [u64; 2] = [0x108, 0x109];

#[repr(C)]
pub struct Time(i64, i64);
#[repr(C)]
pub struct Polled(c_int, i16, i16);

extern "C" {
    fn dlsym(handle: isize, name: *const u8) -> usize;
    fn _exit(code: c_int) -> !;
}

/// Calls the C library's function (RTLD_NEXT).
macro_rules! real {
    ($name:ident($($value:expr => $kind:ty),*) -> $result:ty) => {{
        static mut FOUND: usize = 0;
        if FOUND == 0 {
            FOUND = dlsym(-1, concat!(stringify!($name), "\0").as_ptr());
        }
        std::mem::transmute::<usize, unsafe extern "C" fn($($kind),*) -> $result>(FOUND)($($value),*)
    }};
}

/// Defines a function of the C library, which runs the block on virtual time if the condition holds.
macro_rules! replace {
    ($(fn $name:ident($($value:ident: $kind:ty),*) -> $result:ty, |$shim:ident| if $when:expr => $body:block)*) => {$(
        #[no_mangle]
        pub unsafe extern "C" fn $name($($value: $kind),*) -> $result {
            match &mut SHIM {
                Some($shim) if $when => $body,
                _ => real!($name($($value => $kind),*) -> $result),
            }
        }
    )*};
}

struct Shim {
    channel: c_int,
    now: i64,
    epoch: i64,
    random: u64,
    pid: c_int,
    input: Vec<u8>,
    output: Vec<u8>,
}

static mut SHIM: Option<Shim> = None;

#[used]
#[link_section = ".init_array"]
static BEGIN: unsafe extern "C" fn() = begin;

unsafe extern "C" fn begin() {
    if let Ok(start) = std::env::var("SHOAL_START") {
        let n = numbers(start.as_bytes());
        let (input, output) = (Vec::new(), Vec::new());
        let (channel, random, pid) = (n[0] as c_int, n[3] as u64, n[4] as c_int);
        // A few nanoseconds of the pid, because many seed their rng with the time.
        SHIM.insert(Shim { channel, now: n[1], epoch: n[2] + n[4], random, pid, input, output }).step("ready", b"");
    }
}

fn numbers(text: &[u8]) -> Vec<i64> {
    let number = |word: &[u8]| word.iter().fold(0, |sum, digit| sum * 10 + (digit - b'0') as i64);
    text.split(|sign| *sign == b' ').map(number).collect()
}

unsafe fn count(result: isize) -> usize {
    if result <= 0 {
        _exit(1)
    }
    result as usize
}

impl Shim {
    /// Reports a step, and waits for the response.
    unsafe fn step(&mut self, kind: &str, rest: &[u8]) {
        let text = [format!("{} {} ", kind, self.now).as_bytes(), rest, b"\n"].concat();
        let mut unsent = &text[..];
        while !unsent.is_empty() {
            let (at, size) = (unsent.as_ptr(), unsent.len());
            unsent = &unsent[count(real!(write(self.channel => c_int, at => *const u8, size => usize) -> isize))..];
        }
        let (mut received, mut piece) = (Vec::new(), [0u8; 4096]);
        loop {
            let at = piece.as_mut_ptr();
            let size = count(real!(read(self.channel => c_int, at => *mut u8, piece.len() => usize) -> isize));
            received.extend_from_slice(&piece[..size]);
            if let Some(end) = received.iter().position(|sign| *sign == b'\n') {
                let head = numbers(&received[..end]);
                if received.len() > end + head[1] as usize {
                    self.now = self.now.max(head[0]);
                    return self.input.extend_from_slice(&received[end + 1..]);
                }
            }
        }
    }

    unsafe fn idle(&mut self, wake: i64) {
        self.step("idle", wake.to_string().as_bytes())
    }

    unsafe fn wait_for_input(&mut self, until: i64) {
        while self.input.is_empty() {
            self.idle(until);
            if until != NEVER && self.now >= until {
                break;
            }
        }
    }

    unsafe fn sleep(&mut self, time: &Time, since: i64) -> c_int {
        let until = since + time.0.min(1 << 32) * SECOND + time.1;
        while self.now < until {
            self.idle(until);
        }
        0
    }

    unsafe fn print(&mut self, text: &[u8]) -> isize {
        for sign in text {
            if *sign == b'\n' {
                let line = std::mem::take(&mut self.output);
                self.step("line", &line);
            } else {
                self.output.push(*sign);
            }
        }
        text.len() as isize
    }

    /// SplitMix64.
    unsafe fn fill(&mut self, into: *mut u8, size: usize) -> isize {
        for at in 0..size {
            self.random = self.random.wrapping_add(0x9e3779b97f4a7c15);
            let x = (self.random ^ self.random >> 30).wrapping_mul(0xbf58476d1ce4e5b9);
            *into.add(at) = ((x ^ x >> 27).wrapping_mul(0x94d049bb133111eb) >> 56) as u8;
        }
        size as isize
    }

    /// Returns what a clock shows when the monotonic one shows 0. Those of the date are 0 and 5.
    fn origin(&self, clock: c_int) -> i64 {
        if clock == 0 || clock == 5 { self.epoch } else { 0 }
    }
}

unsafe fn is_random(file: c_int) -> bool {
    let file = ManuallyDrop::new(std::fs::File::from_raw_fd(file));
    file.metadata().map_or(false, |found| RANDOM_DEVICES.contains(&found.rdev()))
}

replace! {
    fn clock_gettime(clock: c_int, time: *mut Time) -> c_int, |shim| if true => {
        shim.now += LOOK_NS;
        let shown = shim.origin(clock) + shim.now;
        *time = Time(shown / SECOND, shown % SECOND);
        0
    }
    fn nanosleep(time: *const Time, left: *mut Time) -> c_int, |shim| if true => { shim.sleep(&*time, shim.now) }
    fn clock_nanosleep(clock: c_int, flags: c_int, time: *const Time, left: *mut Time) -> c_int, |shim| if true => {
        shim.sleep(&*time, if flags == 0 { shim.now } else { -shim.origin(clock) })
    }
    fn poll(files: *mut Polled, number: c_ulong, milliseconds: c_int) -> c_int,
    |shim| if number == 1 && (*files).0 == 0 => {
        shim.wait_for_input(if milliseconds < 0 { NEVER } else { shim.now + milliseconds as i64 * 1_000_000 });
        (*files).2 = if shim.input.is_empty() { 0 } else { POLLIN };
        (*files).2 as c_int
    }
    fn read(file: c_int, into: *mut u8, size: usize) -> isize, |shim| if file == 0 || file > 0 && is_random(file) => {
        if file != 0 {
            return shim.fill(into, size);
        }
        shim.wait_for_input(NEVER);
        let size = size.min(shim.input.len());
        into.copy_from(shim.input.drain(..size).as_slice().as_ptr(), size);
        size as isize
    }
    fn write(file: c_int, text: *const u8, size: usize) -> isize, |shim| if file == 1 => {
        shim.print(std::slice::from_raw_parts(text, size))
    }
    fn writev(file: c_int, pieces: *const std::io::IoSlice, number: c_int) -> isize, |shim| if file == 1 => {
        (0..number as usize).map(|at| shim.print(&*pieces.add(at))).sum()
    }
    fn getrandom(into: *mut c_void, size: usize, flags: c_int) -> isize, |shim| if true => {
        shim.fill(into as *mut u8, size)
    }
    fn getpid() -> c_int, |shim| if true => { shim.pid }
    fn rename(from: *const c_char, to: *const c_char) -> c_int, |shim| if true => {
        let result = real!(rename(from => *const c_char, to => *const c_char) -> c_int);
        if result == 0 {
            shim.step("write", b"");
        }
        result
    }
}
