#!/bin/bash
# Files that are missing, too short, or foreign: the first two are faults, the last is a note.
. "$LIB/lib.sh"

start_broker
make_topic orders
seq 100 >>"$T/orders/0"
seq 10000 >>"$T/orders/0" # a second granule: there is an index
stop_broker
cp -a "$DATA" whole

# told REGEX STATUS: what verify says; then the directory is as it was.
told() {
	local status=0 out
	out=$("$TOPICFS" verify "$DATA") || status=$?
	assert_eq "$2" "$status" "$out"
	assert_match "$1" "$out"
	rm -rf "$DATA"
	cp -a whole "$DATA"
}

s=orders-0/00000000000000000000
rm "$DATA/$s.meta"
told "^fault: $s.data: .*\.meta is missing|^fault: orders-0: " 1
rm "$DATA/$s.data"
told "^fault: $s.data: " 1
truncate -s -1 "$DATA/$s.data"
told "^fault: $s.data: " 1
echo more >>"$DATA/$s.data"
told "^fault: orders-0: .*clean shutdown" 1
rm -r "$DATA/orders-0"
told '^fault: orders-0: .*the directory is missing' 1
rm "$DATA/checkpoint"
told '^fault: checkpoint: ' 1
rm "$DATA/$s.index" "$DATA/$s.timeindex"
told ': no fault$' 0
echo hello >"$DATA/hello"
echo hello >"$DATA/orders-0/hello"
told '^note: hello: is not a topicfs file' 0
mv "$DATA/orders-0" "$DATA/orders-0.0102abcd-0.gone"
told '^note: orders-0.0102abcd-0.gone: ' 1

# The loss of a whole segment after a compacted one is not a gap.
start_broker --set log.cleaner.backoff.ms=50
make_topic keys 1 cleanup.policy=compact segment.bytes=1024 min.cleanable.dirty.ratio=0
for key in 0 1 2 3; do
	printf '{"key":"%s","value":"%0600d"}\n' "$key" 0 >>"$T/keys/0.json"
done
wait_until grep -q ' cleaned=3' "$T/keys/status"
stop_broker
rm -r whole
cp -a "$DATA" whole
told ' no fault$' 0
rm "$DATA"/keys-0/00000000000000000001.*
told '^fault: keys-0/00000000000000000001.meta: .*the segment is missing' 1
