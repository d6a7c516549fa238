#!/bin/bash
# A rejected write neither blocks an example forever nor loses other data. Covers invalid UTF-8,
# long lines, and a full disk for the offset file.
. "$LIB/lib.sh"

cd "$CASE_DIR"
start_broker
make_topic log
{
	printf 'user \377\303 tried\nnul \000 byte\n'
	head -c 3000000 /dev/zero | tr '\0' x
	printf '\nlast\n'
} >"a log"
"$SOURCE/examples/ship-log.sh" "a log" "$T/log" >shipped
assert_eq 'a log: 4 lines' "$(cat shipped)"
assert_eq 'user  tried|nul ? byte|last|' "$(sed '/xxx/d' "$T/log/0" | tr '\n' '|')"
assert_eq 500000 "$(sed -n '/^x*$/p' "$T/log/0" | tr -d '\n' | wc -c)"

# A worker whose commits are permanently rejected exits, and says where to find the reason.
make_topic jobs
echo job >>"$T/jobs/0"
mkdir "$MNT/groups/plain"
make_topic bills
for kind in sh py; do
	assert_fails timeout 20 "$SOURCE/examples/exactly-once.$kind" "$MNT" plain jobs bills w
	assert_match 'see the errors file' "$(cat "$CASE_DIR/stderr")"
	assert_errors_line ' EINVAL .*offsets/plain: .*commit=manual in its config'
done

# copy.sh reports an incomplete copy.
make_topic small 1 max.message.bytes=100
assert_fails "$SOURCE/examples/copy.sh" "$T/log" "$T/small"
assert_match 'an incomplete copy' "$(cat "$CASE_DIR/stderr")"

# If the offset cannot be written, the old offset is preserved.
make_topic t
seq 3 >>"$T/t/0"
"$SOURCE/examples/consume.sh" "$T/t/0" offset 2 >/dev/null
mkdir offset.new
assert_fails "$SOURCE/examples/consume.sh" "$T/t/0" offset 1
assert_match '^2 ' "$(cat offset)"

# The producer prints the acknowledged records, and exits with an error if one is rejected.
need gcc
gcc -o produce "$SOURCE/examples/produce.c"
assert_eq 2 "$(printf 'one\ntwo\n' | ./produce "$T/t/0" | wc -l)"
head -c 200 /dev/zero | tr '\0' x >long
assert_fails ./produce "$T/small/0" <long
assert_match 'Message too long' "$(cat "$CASE_DIR/stderr")"
stop_broker
