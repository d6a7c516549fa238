#!/bin/sh
# Consumes a topic, transforms each record and produces the result to another topic, exactly once
# even if the worker or a broker crashes. Several workers share the partitions.
#
#   mkdir mnt/topics/orders mnt/topics/bills
#   mkdir mnt/groups/billing && echo commit=manual > mnt/groups/billing/config
#   examples/exactly-once.sh mnt billing orders bills worker1            until Ctrl-C
#
# One transaction commits each record's output together with its offset. The last argument is the
# transactional ID, and each running worker needs its own. Restarting a worker with the same ID
# aborts the transaction that its previous run left open.
#
# The worker fails if a record cannot be processed or no broker is running, so run it under a
# service manager.
#
# Needs: sh.
set -eu

if [ $# -ne 5 ]; then
	echo "usage: exactly-once.sh MOUNT GROUP FROM_TOPIC TO_TOPIC ID" >&2
	exit 2
fi
group=$1/groups/$2 from=$3 to=$4 id=$1/transactions/$5

# Prints the output for one record. Replace this with your own processing.
handle() {
	printf '%s\n' "done: $1"
}

# get_line FILE: sets $line to the file's only line, or to "" if the file is empty. The shell reads
# byte by byte, and a broker restart can interrupt that, so an incomplete line is read again.
get_line() {
	while :; do
		line=
		exec 5<"$1" || exit 1
		if read -r line <&5 || [ -z "$line" ]; then
			return
		fi
	done
}

# Succeeds if the partition is still assigned to this worker and the record is not yet committed.
# Sets $who to the member ID and generation that the commit must name. Exits if the state cannot be
# read; the next run then retries the record.
is_mine() {
	get_line "$group/members/self"
	me=$line
	[ -n "$me" ] || exit 1
	who=${me#*\"member_id\":\"}
	generation=${me#*\"generation\":}
	who="member=${who%%\"*} generation=${generation%%,*}"
	parts=${me#*\"assignment\":\{\""$from"\":\[}
	case ,${parts%%]*}, in *,$partition,*) ;; *) return 1 ;; esac
	get_line "$group/offsets/$from/$partition"
	[ "${line:-0}" -le "$offset" ]
}

give_up() {
	echo "exactly-once.sh: $1; see the errors file in the mount" >&2
	exit 1
}

[ -d "$id" ] || mkdir "$id"
exec 3<>"$id/control"
exec 4<"$group/topics/$from.json"
while IFS= read -r record <&4; do
	partition=${record#*\"partition\":} offset=${record#*\"offset\":}
	partition=${partition%%,*} offset=${offset%%,*} tries=0
	while is_mine; do
		[ "$tries" -lt 5 ] || give_up "cannot commit offset $offset of partition $partition"
		echo begin >&3
		handle "$record" >>"$id/topics/$to/all"
		# This fails if a rebalance moved the partition. The loop then checks again.
		if echo "$who $from $partition $((offset + 1))" >"$id/offsets/${group##*/}" &&
			echo commit >&3; then
			break
		fi
		echo abort >&3
		tries=$((tries + 1))
	done
done
give_up "a read failed"
