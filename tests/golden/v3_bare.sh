#!/bin/bash
# A directory of version 3, whose broker was killed. kafka-python wrote the same uncompressed
# batches to `kept` and to `plain`, which has storage.format=lines.
. "$LIB/lib.sh"

need python3 xz tar
tar -xJf "$SOURCE/tests/golden/v3_bare.tar.xz"
assert_ok "$TOPICFS" verify bare
"$TOPICFS" dump bare | grep -E '^\{"type":"(segment|batch|record)","topic":"kept"' >dump
assert_eq 4 "$(grep -c '"codec":0' dump)"
python3 -B "$SOURCE/tests/golden/lib/reader.py" bare kept >reader
assert_ok python3 -B "$SOURCE/tests/golden/lib/same.py" dump reader
rm -rf "$DATA"
cp -r bare "$DATA"
start_broker
assert_eq 400 "$(wc -l <"$T/kept/0.json")"
assert_ok cmp "$T/plain/0" "$T/kept/0"
stop_broker
