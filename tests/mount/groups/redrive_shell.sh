#!/bin/bash
# flags: follower remote thin
# A shell redrives dead letters with echo, and follows the redrive with cat, on every kind of mount.
. "$LIB/lib.sh"

start_broker
make_topic jobs
mkdir "$MNT/groups/g"
printf 'a\nb\n' >>"$T/jobs/0"
echo 'jobs 0 0' >"$MNT/groups/g/reject"
echo 'jobs 0 1' >"$MNT/groups/g/reject"
echo 'start 0 1' >"$T/g.dlq/redrive"
assert_match '"state":"finished".*"done":\[\[1,1\]\]' "$(cat "$T/g.dlq/redrive")"
echo start >"$T/g.dlq/redrive"
wait_until grep -q '"state":"finished","id":2,' "$T/g.dlq/redrive"
echo start >"$T/g.dlq/redrive"
has_all() {
	[ "$(tr -d '\n' <"$T/jobs/0")" = abba ]
}
wait_until has_all
assert_match '"id":2,' "$(cat "$T/g.dlq/redrive")"
stop_broker
