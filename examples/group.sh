#!/bin/sh
# A worker of a consumer group: does something with each record of a topic, at least once. Start it
# as often as there is work: the partitions are shared. Kill it: the others go on where it was.
#
#     group.sh MOUNT GROUP TOPIC COMMAND...      the record is the command's last argument
#
# The shell reads a block and seeks back to the end of each line, so a record counts as dealt with
# when the next one is read: when COMMAND has ended well.
#
# It ends with a failure when COMMAND fails and when the broker goes away; let a supervisor start it
# again (systemd: Restart=on-failure). Linux takes no argument of more than 128 KiB, so a larger
# record ends it, too; with max.deliveries in the group's config such a record is set aside.
set -eu
if [ $# -lt 4 ]; then
	echo "usage: group.sh MOUNT GROUP TOPIC COMMAND..." >&2
	exit 2
fi
mount=$1 group=$2 topic=$3
shift 3

# Of two that begin at the same moment one makes it.
[ -d "$mount/groups/$group" ] || mkdir "$mount/groups/$group" || [ -d "$mount/groups/$group" ]

exec 3<"$mount/groups/$group/topics/$topic"
failed=0
while [ "$failed" -lt 100 ]; do
	if IFS= read -r record <&3; then
		"$@" "$record" </dev/null 3<&- || exit # the record stays with the group
		failed=0
		continue
	fi
	echo "group.sh: a read failed; see $mount/errors" >&2
	# The broker that had opened this file is gone.
	[ -e /dev/fd/3 ] || exit 1
	# What was removed before it was read, or with its topic, is told once for each partition,
	# and the next read goes on. What fails for ever is damage.
	failed=$((failed + 1))
done
exit 1
