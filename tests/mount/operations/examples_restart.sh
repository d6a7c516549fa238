#!/bin/bash
# flags: slow waits
# When the broker stops, running examples exit with an error, so that a supervisor restarts them.
# The next run resumes where the last one stopped. watch-errors.sh waits for the next broker.
. "$LIB/lib.sh"

cd "$CASE_DIR"
start_broker
make_topic t
make_topic log
seq 3 >>"$T/t/0"
echo line >sys.log

job "$SOURCE/examples/watch-errors.sh" "$MNT" EPERM "cat >>'$CASE_DIR/mail'" >watched 2>watched.err
watch=$JOB
job "$SOURCE/examples/consume.sh" "$T/t/0" offset >consumed
running=$JOB
job "$SOURCE/examples/consume.py" "$T/t" --from earliest >python
running="$running $JOB"
job "$SOURCE/examples/ship-log.sh" -f sys.log "$T/log" >shipped
running="$running $JOB"
has_lines() {
	[ "$(wc -l <"$2")" = "$1" ]
}
wait_until has_lines 3 consumed
wait_until has_lines 3 python
wait_until has_lines 1 shipped
wait_until has_lines 1 sys.log.place
# The watcher skips the lines from before its start.
is_watching() {
	mkdir "$T/not valid" 2>/dev/null || grep -q ' EINVAL ' watched
}
wait_until is_watching
assert_errno EPERM unlink "$T/t/0"
wait_until has_lines 1 mail

# Open the FIFO read-write first. Otherwise each end would wait for the other.
mkfifo lines
make_topic app
exec 3<>lines
# A job's stdin is /dev/null, so redirect inside it.
job sh -c 'exec "$1" "$2" <lines' - "$SOURCE/examples/append.sh" "$T/app/0" 3>&-
append=$JOB
exec 4>lines
printf '  one\\\ntwo\n' >&4
wait_until has_lines 2 "$T/app/0"
exec 3>&-

stop_broker
printf 'three\nfour\n' >&4
echo more >>sys.log
for pid in $running; do
	end_job "$pid"
	[ "$STATUS" != 0 ] || fail "$pid ended well"
done

start_broker
# Input that arrived while the broker was down is appended, even a line without a newline.
printf 'five' >&4
exec 4>&-
end_job "$append"
assert_eq 0 "$STATUS"
assert_eq '  one\|two|three|four|five|' "$(tr '\n' '|' <"$T/app/0")"

echo 4 >>"$T/t/0"
"$SOURCE/examples/consume.sh" "$T/t/0" offset 1 >>consumed
"$SOURCE/examples/ship-log.sh" sys.log "$T/log"
assert_eq 4 "$(wc -l <consumed)"
assert_eq "line more " "$(tr '\n' ' ' <"$T/log/0")"

# The watcher has opened the new file, and it leaves no process behind when it is stopped.
assert_errno EPERM unlink "$T/log/0"
wait_until grep -q 'topics/log/0: ' mail
assert_eq 2 "$(wc -l <mail)"
end_job "$watch" TERM
assert_fails "$SOURCE/examples/watch-errors.sh" "$CASE_DIR"
stop_broker
