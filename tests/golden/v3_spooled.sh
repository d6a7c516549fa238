#!/bin/bash
# A directory whose broker was killed with its supervisor while it spooled. Each partition of
# `lines` holds the numbers from 0 to 2999, and its segment lacks the last of them.
. "$LIB/lib.sh"

need python3 xz tar
tar -xJf "$SOURCE/tests/golden/v3_spooled.tar.xz"
seq -f 'line %06g' 0 2999 >wanted
assert_fails cmp wanted spooled/lines-0/*.data
assert_ok "$TOPICFS" verify spooled
"$TOPICFS" dump spooled | grep -E '^\{"type":"(segment|batch|record)","topic":"lines"' >dump
assert_eq 6000 "$(grep -c '"type":"record"' dump)"
python3 -B "$SOURCE/tests/golden/lib/reader.py" spooled lines >reader
assert_ok python3 -B "$SOURCE/tests/golden/lib/same.py" dump reader
rm -rf "$DATA"
cp -r spooled "$DATA"
start_broker
assert_ok cmp wanted "$T/lines/0"
assert_ok cmp wanted "$T/lines/1"
stop_broker
