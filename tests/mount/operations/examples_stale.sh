#!/bin/bash
# Every consumer in examples/ is told once that records were removed before it read them, and goes
# on. Those of a whole topic have partitions that are added, too.
. "$LIB/lib.sh"

start_broker --set log.retention.check.interval.ms=50
# They take the directory of the case, whose name holds a blank, as any other.
cd "$CASE_DIR"

# fill TOPIC WHAT: a group and a consumer that were at offset 1 are overtaken.
fill() {
	seq -f "{\"value\":\"$2 %g\",\"headers\":{\"dlq.topic\":\"back\"}}" 200 >>"$T/$1/0.json"
	wait_until sh -c '[ "$(wc -l <"$1")" -lt 150 ]' - "$T/$1/0"
}
make_topic back
for topic in t letters; do
	make_topic $topic 1 segment.bytes=1024 retention.bytes=2048
	echo first >>"$T/$topic/0"
done
for group in g letters.redrive; do
	mkdir "$MNT/groups/$group"
done
echo 't 0 1' >"$MNT/groups/g/commit"
echo 'letters 0 1' >"$MNT/groups/letters.redrive/commit"
echo 1 >offset
fill t old
fill letters letter

job "$SOURCE/examples/group.sh" "$MNT" g t sh -c 'echo "$1" >>"$0"' "$CASE_DIR/group" 2>group.err
job "$SOURCE/examples/redrive.sh" "$MNT" letters 2>redrive.err
job "$SOURCE/examples/consume.sh" "$T/t/0" offset >consume 2>consume.err
job "$SOURCE/examples/consume.py" "$T/t" --from 1 >python 2>python.err
wait_until grep -qx 'old 200' group
wait_until grep -q '"old 200"' consume
wait_until grep -q ' old 200$' python
wait_until grep -qx 'letter 200' "$T/back/0"
for name in group redrive consume python; do
	assert_eq 1 "$(grep -cE 'a read failed|were removed' $name.err)" "$name was told"
done
assert_eq "$(wc -l <"$T/t/0")" "$(wc -l <group)" "records of group.sh"

# The topic is deleted and made anew while they wait, and ends before the offsets that they noted.
rmdir "$T/t"
make_topic t
seq -f 'new %g' 30 >>"$T/t/0"
for name in group consume python; do
	wait_until grep -q 'new 30' $name
	assert_eq 30 "$(grep -c 'new ' $name)" "records of $name"
done
echo num.partitions=2 >"$T/t/config"
echo young >>"$T/t/1"
for name in group python; do
	wait_until grep -q young $name
done
stop_broker
