#!/bin/bash
# Records what the real runtimes print for programs/ in output/. The last line of each file is the exit code.
# Needs go, rustc, a JDK, node and python3. OLD_RUSTC names a rustc before 1.73, which prints another form.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cp "$here"/programs/main.* "$here"/programs/Main.java "$folder"
cd "$folder"
mkdir -p "$here/output"
unset GOTRACEBACK RUST_BACKTRACE PYTHONUNBUFFERED
python_prefix=$(python3 -c 'import sys; print(sys.base_prefix)')

record() {
    local code=0
    "${@:2}" >printed 2>&1 || code=$?
    echo "$code" >>printed
    sed "s#$folder#/app#g; s#$python_prefix/lib#/usr/local/lib#g" printed >"$here/output/$1.txt"
}

go build -trimpath -o in-go main.go
for way in panic lines nested nil fatal recovered logged; do record "go-$way" ./in-go "$way"; done
GOTRACEBACK=none record go-bare ./in-go panic
GOTRACEBACK=all record go-many ./in-go many
record go-run go run -trimpath main.go panic

rustc --edition 2021 -o in-rust main.rs
for way in panic assert joined caught returned; do record "rust-$way" ./in-rust "$way"; done
RUST_BACKTRACE=1 record rust-backtrace ./in-rust panic
rustc --edition 2021 -C panic=abort -o in-rust main.rs
record rust-abort ./in-rust panic
"$OLD_RUSTC" --edition 2021 -C linker=cc -o in-rust main.rs
for way in panic assert; do record "rust-old-$way" ./in-rust "$way"; done

javac Main.java
for way in throw caused assert overflow renamed logged thread; do record "java-$way" java -ea Main "$way"; done

for way in throw string object event many rejection assert minified handler logged; do
    record "node-$way" node main.js "$way"
done
record node-no-version node --no-extra-info-on-fatal-exception main.js throw

for way in raise assert lines chained group cleanup thread logged; do
    record "python-$way" python3 main.py "$way"
done
record python-module python3 -m main raise
