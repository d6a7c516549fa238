#!/bin/sh
# Ships a growing file into a topic, exactly once, even if this script or the broker crashes.
#
#   mkdir mnt/topics/web
#   examples/ship-once.sh access.log mnt/topics/web/producers/host7         until Ctrl-C
#
# The size of the producer file is the number of bytes that the broker has received, so the script
# resumes from there and keeps no state. The source file must only grow. Use a new producer ID after
# a rotation; the script fails if the file shrinks.
# A line longer than the topic's max.message.bytes is reported and skipped.
#
# Needs: sh, tail, stat and sleep.
set -eu

if [ $# -ne 2 ]; then
	echo "usage: ship-once.sh FILE TOPIC_DIR/producers/ID" >&2
	exit 2
fi

# size_of <FILE: opening the producer file keeps its ID from expiring while the log is idle.
size_of() {
	stat -c %s -
}

# ship FILE 3>>PRODUCER: appends the missing bytes. Opening the producer file fences earlier
# writers, such as a tail left by a killed shipper, so the size cannot change after it is read.
ship() {
	shipped=$(size_of <&3) && tail -c "+$((shipped + 1))" "$1" >&3
}

# Retry while no broker is running, and after a failed write (see the errors file in the mount).
while :; do
	if shipped=$(size_of <"$2") && size=$(size_of <"$1"); then
		if [ "$size" -lt "$shipped" ]; then
			echo "ship-once.sh: $1 is shorter than the data already shipped" >&2
			exit 1
		fi
		[ "$size" -eq "$shipped" ] || ship "$1" 3>>"$2" || :
	fi
	sleep 1
done
