#!/bin/sh
# A worker of a consumer group: does something with each record of a topic, at least once. Start it
# as often as there is work: the partitions are shared. Kill it: the others go on where it was.
#
#     group.sh MOUNT GROUP TOPIC COMMAND...      the record is the command's last argument
#
# head reads a block and seeks back to the end of its line, so a record counts as dealt with
# when the next one is read: when COMMAND has ended well.
#
# SIGTERM lets the running command finish. The worker must then commit that record itself. If it
# just exited, the record would be delivered again, and one more read would use up a delivery of
# the next record. Either can create a dead letter. GROUP can also be a queue.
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

# field NAME: sets $field to the record's first field of that name, up to the next comma.
field() {
	field=${record#*\""$1"\":}
	field=${field%%,*}
}

# Sets $value. Quotes inside a JSON string are escaped, so the patterns match only field names.
decode() {
	value=${record%%,\"headers\":*}
	case $value in
	*,\"value\":null) value= ;;
	*,\"value\":\"*)
		value=${value#*,\"value\":\"}
		value=${value%\"}
		case $value in *\\*)
			value=$(printf '%s\n' "$value" |
				sed 's/\\\\/\\x5c/g; s/\\"/"/g; s/\\u00/\\x/g')
			value=$(env printf %b "$value")
			;;
		esac
		;;
	*)
		value=${value#*,\"value_base64\":\"}
		value=$(printf '%s' "${value%\"}" | base64 -d)
		;;
	esac
}

# Commits the record without reading the next one. Only a queue's records end with a lease.
commit() {
	field partition && partition=$field
	field offset
	case $record in
	*\"\})
		lease=${record##*,\"lease\":\"}
		lease=${lease%\"\}}
		echo "accept $topic $partition $field lease=$lease" >"$mount/groups/$group/ack"
		;;
	*) echo "$topic $partition $((field + 1))" >"$mount/groups/$group/commit" ;;
	esac
}

# With commit=manual, the next read commits nothing.
manual=$(sed -n '/^commit=manual$/p' "$mount/groups/$group/config")

# The shell runs a trap only between commands, and wait=1s keeps each read short.
stop=
trap 'stop=yes' TERM
exec 3<"$mount/groups/$group/topics/$topic@wait=1s.json"
failed=0
while [ -z "$stop" ] && [ "$failed" -lt 100 ]; do
	# Unlike `read`, head distinguishes an error from an idle stream. Both children ignore
	# SIGTERM, because a service manager may send it to every process.
	if record=$(trap '' TERM && exec head -n 1 <&3); then
		failed=0
		[ -n "$record" ] || continue
		# If the command fails, the record stays with the group.
		(trap '' TERM && decode && exec "$@" "$value") </dev/null 3<&- || exit
		[ -z "$stop$manual" ] || commit
		continue
	fi
	echo "group.sh: a read failed; see $mount/errors" >&2
	# The broker that had opened this file is gone.
	[ -e /dev/fd/3 ] || exit 1
	# What was removed before it was read, or with its topic, is told once for each partition,
	# and the next read goes on. What fails for ever is damage.
	failed=$((failed + 1))
done
[ -n "$stop" ]
