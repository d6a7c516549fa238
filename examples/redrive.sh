#!/bin/sh
# Sends the dead letters of a group back to the topics that they came from, as a group of its own,
# so that a second run goes on where the first ended.
#
#     redrive.sh MOUNT LETTERS        e.g. redrive.sh /mnt billing.dlq; Ctrl-C ends it
#
# A letter keeps its key, value and headers; those that say why it is one ("dlq.topic" and what
# follows it) are cut off. One whose topic is not there any more is told and passed over; it stays
# in LETTERS. Where a topic takes nothing, or the broker goes away, this ends with a failure, and
# the letter is the first of the next run. The one line of it, for a single topic:
#
#     sed 's/"timestamp":[0-9]*,//; s/,*"dlq\.topic":.*/}}/' topics/billing.dlq/all.json \
#         >>topics/orders/all.json
set -eu
if [ $# -ne 2 ]; then
	echo "usage: redrive.sh MOUNT LETTERS" >&2
	exit 2
fi
mount=$1 letters=$2 group=$1/groups/$2.redrive

[ -d "$group" ] || mkdir "$group" || [ -d "$group" ]
# If the offsets expired, the next run would send every record again.
grep -q '^offsets\.expire=' "$group/config" || echo offsets.expire=false >"$group/config" ||
	echo "redrive.sh: warning: the offsets of $group can expire" >&2

# The headers are an object, or an array if one of them is binary or repeated. The record gets a
# new timestamp, because retention could delete it at once with the old one.
send_back() {
	topic=$(printf '%s\n' "$1" | sed -n -e 's/.*"dlq\.topic":"\([^"]*\)".*/\1/p' \
		-e 's/.*{"name":"dlq\.topic","value":"\([^"]*\)".*]}$/\1/p')
	if [ -z "$topic" ] || [ ! -d "$mount/topics/$topic" ]; then
		printf 'redrive.sh: no topic "%s" for %.200s\n' "$topic" "$1" >&2
		return
	fi
	printf '%s\n' "$1" | sed -e 's/"timestamp":[-0-9]*,//' -e 's/,*"dlq\.topic":.*/}}/' \
		-e 's/,*{"name":"dlq\.topic",.*]}$/]}/' >>"$mount/topics/$topic/all.json"
}

exec 3<"$group/topics/$letters.json"
failed=0
while [ "$failed" -lt 100 ]; do
	if IFS= read -r letter <&3; then
		send_back "$letter"
		failed=0
		continue
	fi
	echo "redrive.sh: a read failed; see $mount/errors" >&2
	# The broker may be gone. Deleted records fail one read, and corruption fails all of them.
	[ -e /dev/fd/3 ] || exit 1
	failed=$((failed + 1))
done
exit 1
