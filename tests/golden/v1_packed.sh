#!/bin/bash
# A data directory of format version 1 with compressed segments passes verify. An independent reader
# sees the same records, and a broker serves them.
. "$LIB/lib.sh"

need python3 xz tar zstd
tar -xJf "$SOURCE/tests/golden/v1_packed.tar.xz"
assert_eq 2 "$(find packed/logs-0 -name '*.data.zst' | wc -l)"
assert_ok "$TOPICFS" verify packed
"$TOPICFS" dump packed >dump
python3 -B "$SOURCE/tests/golden/lib/reader.py" packed >reader
assert_ok python3 -B "$SOURCE/tests/golden/lib/same.py" dump reader
rm -rf "$DATA"
cp -r packed "$DATA"
start_broker
assert_eq 120 "$(wc -l <"$T/logs/0")"
assert_eq 'GET /api/orders/17 404' "$(sed -n 2p "$T/logs/0")"
stop_broker
