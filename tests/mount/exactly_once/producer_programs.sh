#!/bin/bash
# flags: slow follower remote thin
# cp, dd and rsync ship only the missing part of a file, without duplicates. So does the shell loop,
# even across a broker crash.
. "$LIB/lib.sh"

need rsync
start_broker
P=$T/t/producers

# Grows a file and ships the new part with the given command, which gets the file and the producer
# as arguments.
ship() {
	make_topic t
	: >"$CASE_DIR/f"
	for end in 30000 30000 30500; do
		seq 1 "$end" >"$CASE_DIR/f"
		"$@" "$CASE_DIR/f" "$P/f"
		assert_same "$CASE_DIR/f" "$T/t/0"
	done
	rmdir "$T/t"
}

missing() {
	size=$(stat -c %s "$2")
	dd if="$1" of="$2" bs=10000 iflag=skip_bytes oflag=seek_bytes skip="$size" seek="$size" \
		conv=notrunc status=none
}

ship cp
ship missing
ship rsync --append-verify
ship rsync --append
ship rsync --inplace --ignore-times

make_topic t
seq 1 20000 >"$CASE_DIR/f"
job "$SOURCE/examples/ship-once.sh" "$CASE_DIR/f" "$P/f" 2>shipper
wait_until test -s "$T/t/0"
printf 'half a ' >>"$CASE_DIR/f"
kill_broker
start_broker
echo line >>"$CASE_DIR/f"
wait_until cmp -s "$CASE_DIR/f" "$T/t/0"
end_job "$JOB" KILL
stop_broker
