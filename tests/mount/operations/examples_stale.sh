#!/bin/bash
# flags: slow
# Every consumer in examples/ gets one error if records were deleted before it read them, and then
# continues. Consumers of a whole topic also read partitions that are added later.
. "$LIB/lib.sh"

start_broker --set log.retention.check.interval.ms=50
# The examples must work in the case's directory, whose name contains a space.
cd "$CASE_DIR"

make_topic t 1 segment.bytes=1024 retention.bytes=2048
echo first >>"$T/t/0"
mkdir "$MNT/groups/g"
echo 't 0 1' >"$MNT/groups/g/commit"
echo 1 >offset
# Retention deletes records ahead of the group and the consumers, which are at offset 1.
seq -f '{"value":"old %g","headers":{"shop":"northeast"}}' 200 >>"$T/t/0.json"
wait_until sh -c '[ "$(wc -l <"$1")" -lt 150 ]' - "$T/t/0"

job "$TOPICFS" work --mount "$MNT" g t -- grep '' >group 2>group.err
job "$SOURCE/examples/consume.sh" "$T/t/0" offset >consume 2>consume.err
job "$SOURCE/examples/consume.py" "$T/t" --from 1 >python 2>python.err
wait_until grep -qx 'old 200' group
wait_until grep -q '"old 200"' consume
wait_until grep -q ' old 200$' python
for name in group consume python; do
	assert_eq 1 "$(grep -cE 'a read failed|(were|retention) removed' $name.err)" \
		"$name was told"
done
assert_eq "$(wc -l <"$T/t/0")" "$(wc -l <group)" "records of topicfs work"

# The topic is recreated while the consumers wait, and now ends before their saved offsets.
rmdir "$T/t"
make_topic t
seq -f 'new %g' 30 >>"$T/t/0"
for name in group consume python; do
	wait_until grep -q 'new 30' $name
	assert_eq 30 "$(grep -c 'new ' $name)" "records of $name"
done
# The saved offset does not apply to a topic that was recreated while the consumer was stopped.
make_topic u
echo old >>"$T/u/0"
"$SOURCE/examples/consume.sh" "$T/u/0" stopped 1 >/dev/null
rmdir "$T/u"
make_topic u
seq 3 >>"$T/u/0"
assert_match '^0 ' "$("$SOURCE/examples/consume.sh" "$T/u/0" stopped 1)"
echo num.partitions=2 >"$T/t/config"
echo young >>"$T/t/1"
for name in group python; do
	wait_until grep -q young $name
done
stop_broker
