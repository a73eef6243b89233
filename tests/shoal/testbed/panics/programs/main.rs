//! Ends in the way that its argument names.
use std::{env, panic, process, thread};

const MESSAGE: &str = "invalid state";

fn main() -> Result<(), String> {
    match env::args().nth(1).unwrap().as_str() {
        "panic" => panic!("{MESSAGE}"),
        "assert" => assert_eq!(1, 2, "{MESSAGE}"),
        "joined" => thread::spawn(|| panic!("{MESSAGE}")).join().unwrap(),
        "caught" => {
            let _ = panic::catch_unwind(|| panic!("{MESSAGE}"));
            process::exit(1)
        }
        _ => return Err(MESSAGE.into()),
    }
    Ok(())
}
