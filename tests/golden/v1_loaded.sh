#!/bin/bash
# Checks data directories of format version 1 that kill -9 left while many partitions were being
# written and fsynced. Every write that had returned is present: with the journal, and also without
# it if the pending metadata validates the lines. An independent reader and a broker both see the
# same records.
#
# The broker that wrote them put the metadata of fsynced lines into the journal first, and into
# .meta a few lines later. A partition therefore has several consecutive entries of pending
# metadata. In "lines", each line was written and fsynced separately, in 12 partitions. "mixed" adds
# JSON with keys, multi-line writes, lines without an fsync, and small segments. "twice" was killed,
# restarted and killed again.
. "$LIB/lib.sh"

need python3 xz tar
tar -xJf "$SOURCE/tests/golden/v1_loaded.tar.xz"
for dir in lines mixed twice; do
	find $dir -type f -exec sha256sum {} + >before
	assert_ok "$TOPICFS" verify $dir
	"$TOPICFS" dump $dir >dump
	assert_ok python3 -B "$SOURCE/tests/golden/lib/acked.py" acked/$dir dump
	python3 -B "$SOURCE/tests/golden/lib/reader.py" $dir >reader
	assert_ok python3 -B "$SOURCE/tests/golden/lib/same.py" dump reader
	assert_ok sha256sum --quiet -c before

	rm -rf "$DATA"
	cp -r $dir "$DATA"
	start_broker
	cat "$T/t/all@earliest...json" >served
	stop_broker
	assert_ok python3 -B "$SOURCE/tests/golden/lib/acked.py" acked/$dir served
	assert_ok "$TOPICFS" verify "$DATA"

	truncate -s 0 $dir/journal
	"$TOPICFS" dump $dir >without || assert_eq 1 $?
	assert_same <(grep '"type":"record"' dump) <(grep '"type":"record"' without)
done
