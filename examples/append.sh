#!/bin/sh
# Appends standard input to a partition. It opens the partition for each line, so it survives a
# broker restart. Use it for programs that open their log only once but can write to a pipe:
#
#     PROGRAM | append.sh /srv/topicfs/topics/app/0
#
# It waits while no broker is running, and PROGRAM blocks when the pipe is full. A line that was in
# flight when the broker stopped may be stored twice. If a running broker rejects a line (full disk,
# line too long), the script reports the line and skips it.
#
# Needs: sh, sleep.
set -u
if [ $# -ne 1 ]; then
	echo "usage: append.sh TOPIC_DIR/PARTITION <LINES" >&2
	exit 2
fi
partition=$1

append() {
	printf '%s\n' "$line" >>"$partition"
} 2>/dev/null

# Also accept a last line without a trailing newline.
while IFS= read -r line || [ -n "$line" ]; do
	append && continue
	until [ -e "$partition" ]; do
		sleep 1
	done
	append || printf 'append.sh: rejected (see the errors file): %.200s\n' "$line" >&2
done
