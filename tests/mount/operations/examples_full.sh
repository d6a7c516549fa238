#!/bin/bash
# flags: slow
# On a full disk, the producers in examples/ exit with an error and lose nothing, and the consumers
# keep working. Once there is disk space, the next run resumes where the last one stopped.
. "$LIB/lib.sh"

need_root
mkdir "$CASE_DIR/disk"
mount -t tmpfs -o size=24m tmpfs "$CASE_DIR/disk"
trap 'umount -l "$CASE_DIR/disk"; cleanup_' EXIT
DATA=$CASE_DIR/disk/data
cd "$CASE_DIR"
allow_log 'O_DIRECT'
start_broker --set disk.reserve.bytes=12582912 --set disk.reserve.percent=0 \
	--set journal.bytes=1048576 --set log.retention.check.interval.ms=50
for topic in t log piped ballast; do
	make_topic $topic
done
seq 3 >>"$T/t/0"
mkdir "$MNT/groups/g"
echo line >sys.log
assert_fails sh -c 'head -c 16000000 /dev/zero | tr "\0" x | fold -w 999 >>"$1"' - "$T/ballast/0"

assert_fails "$SOURCE/examples/ship-log.sh" sys.log "$T/log"
assert_fails "$SOURCE/examples/copy.sh" "$T/t" "$T/log"
job sh -c 'echo "a line" | "$1" "$2" 2>append.err' - "$SOURCE/examples/append.sh" "$T/piped/0"
wait_until grep -qs 'retrying .*No space left' append.err
assert_eq 0 "$(wc -l <"$T/log/0")"

job "$TOPICFS" work --mount "$MNT" g t -- grep '' >did
job "$SOURCE/examples/consume.sh" "$T/t/0" offset >consumed
has_lines() {
	[ "$(wc -l <"$2")" = "$1" ]
}
wait_until has_lines 3 did
wait_until has_lines 3 consumed

rmdir "$T/ballast"
wait_until sh -c 'echo 4 >>"$1"' - "$T/t/0"
wait_until has_lines 4 did
wait_until has_lines 1 "$T/piped/0"
echo max.message.bytes=200 >"$T/piped/config"
printf '%0300d\nnext\n' 0 | "$SOURCE/examples/append.sh" "$T/piped/0" 2>append.err
assert_match 'rejected .*: 000' "$(cat append.err)"
assert_eq $'a line\nnext' "$(cat "$T/piped/0")"
"$SOURCE/examples/ship-log.sh" sys.log "$T/log"
assert_eq line "$(cat "$T/log/0")"
stop_broker
