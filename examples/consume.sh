#!/bin/sh
# A consumer in the shell: waits for the records of one partition, handles each, and keeps its
# offset over restarts.
#
#   examples/consume.sh mnt/topics/dpkg/0 dpkg.offset              until Ctrl-C
#   examples/consume.sh mnt/topics/dpkg/0 dpkg.offset 100          the next hundred
#
# The offset file holds the offset of the next record and the identity of the topic. It is written
# after the record was handled, so a consumer that is killed handles its last record again.
#
# It ends with a failure when a record cannot be handled and when there is no broker; let a
# supervisor start it again.
#
# Needs: sh, sed, mv, sleep. The JSON form is read for the offsets, since retention and compaction
# leave gaps; an object begins with {"topic":…,"partition":…,"offset":…, in this order, and no
# topic's name holds a quote, so the offset can be cut out without a JSON parser.
set -eu

if [ $# -lt 2 ] || [ $# -gt 3 ]; then
	echo "usage: consume.sh TOPIC_DIR/PARTITION OFFSET_FILE [COUNT]" >&2
	exit 2
fi
partition=$1 offset_file=$2 left=${3:--1}

# What is to be done with a record. Change this.
handle() {
	printf '%s %s\n' "$1" "$2"
}

next=earliest instance=
[ ! -s "$offset_file" ] || read -r next instance <"$offset_file"

# Starts at the oldest record if the topic was created again, or if the log has lost its end.
open_stream() {
	current=$(sed -n '1s/.* topic_instance=\([0-9a-f]*\).*/\1/p' "${partition%/*}/status")
	if [ "${instance:-$current}" != "$current" ]; then
		echo "consume.sh: the topic was created again; reading from the start" >&2
		next=earliest
	fi
	instance=$current
	end=$(sed -n "s/^partition=${partition##*/} .* end=\([0-9]*\) .*/\1/p" \
		"${partition%/*}/status")
	if [ "$next" != earliest ] && [ "$next" -gt "$end" ]; then
		echo "consume.sh: offset $next is past the end; reading from the start" >&2
		next=earliest
	fi
	exec 3<"$partition@$next${instance:+,topic_instance=$instance}.json"
}

open_stream
failed=0
while [ "$left" -ne 0 ]; do
	if IFS= read -r record <&3; then
		offset=${record#*\"offset\":}
		offset=${offset%%,*}
		handle "$offset" "$record"
		next=$((offset + 1))
		# A full disk leaves the old file as it is.
		echo "$next $instance" >"$offset_file.new"
		mv "$offset_file.new" "$offset_file"
		left=$((left - 1)) failed=0
		continue
	fi
	echo "consume.sh: a read failed; see the errors file in the mount" >&2
	# Records that were removed before they were read are told once, and the next read goes on.
	# What fails each time is damage.
	failed=$((failed + 1))
	[ "$failed" -lt 4 ] || exit 1
	# This file is dead where the topic was deleted or the broker ended. Both may be back in a
	# moment; if not, the script ends here.
	if [ ! -e /dev/fd/3 ]; then
		[ -e "$partition" ] || sleep 2
		open_stream
	fi
done
