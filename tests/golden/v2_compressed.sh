#!/bin/bash
# A directory of version 2, whose broker was killed. kafka-python wrote the same records to `plain`
# and, in every codec, to `kept`; both were then compacted. `stamped` has LogAppendTime.
. "$LIB/lib.sh"

need python3 xz tar zstd
tar -xJf "$SOURCE/tests/golden/v2_compressed.tar.xz"
assert_ok "$TOPICFS" verify compressed
rm -rf "$DATA"
cp -r compressed "$DATA"
# A later snapshot of the same broker, in version 13.
cp "$SOURCE/tests/golden/v13.checkpoint" \
	compressed/__cluster_metadata-0/00000000000000005000-0000000002.checkpoint
"$TOPICFS" dump compressed >dump
assert_eq 4 "$(grep -o '"codec":.' dump | sort -u | wc -l)"
assert_eq 1 "$(grep -c '"type":"snapshot"' dump)"
python3 -B "$SOURCE/tests/golden/lib/reader.py" compressed >reader
assert_ok python3 -B "$SOURCE/tests/golden/lib/same.py" dump reader
start_broker
assert_eq 100 "$(wc -l <"$T/stamped/0@0..100.json")"
assert_eq 988 "$(wc -l <"$T/kept/0@0..1000.json")"
assert_ok cmp "$T/plain/0" "$T/kept/0"
stop_broker
