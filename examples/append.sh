#!/bin/sh
# Appends standard input to a partition. It opens the partition for each line, so it survives a
# broker restart. Use it for programs that open their log only once but can write to a pipe:
#
#     PROGRAM | append.sh /srv/topicfs/topics/app/0
#
# It waits while no broker is running or the disk is full, and PROGRAM blocks when the pipe is full.
# A line that was in flight when the broker stopped may be stored twice. The script skips only a
# line that is invalid or too long, and reports it.
#
# Needs: sh, sleep, tee.
set -u
if [ $# -ne 1 ]; then
	echo "usage: append.sh TOPIC_DIR/PARTITION <LINES" >&2
	exit 2
fi
partition=$1

append() {
	printf '%s\n' "$line" >>"$partition"
} 2>/dev/null

# Repeats the append until it succeeds or the line itself is rejected. Unlike printf, tee names the
# error in every shell.
retry() {
	reported=
	until error=$(printf '%s\n' "$line" | LC_ALL=C tee -a "$partition" 2>&1 >/dev/null); do
		case $error in
		*'Message too long' | *'Invalid argument' | *'Bad message')
			printf 'append.sh: rejected (see the errors file): %.200s\n' "$line" >&2
			return
			;;
		esac
		[ "$error" = "$reported" ] || printf 'append.sh: retrying after %s\n' "$error" >&2
		reported=$error
		sleep 1
	done
}

# Also accept a last line without a trailing newline.
while IFS= read -r line || [ -n "$line" ]; do
	append || retry
done
