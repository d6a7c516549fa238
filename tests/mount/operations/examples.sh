#!/bin/bash
# The guided tour runs to its end on a mount of its own: every example in it does what it says.
. "$LIB/lib.sh"

need awk
TOPICFS=$TOPICFS TMPDIR=$CASE_DIR "$SOURCE/examples/demo" >tour 2>&1 || fail "$(tail -n 20 tour)"
grep -q 'That was the tour' tour

# A shipper finishes a log that was rotated before it goes on with the new one, and ships no half
# line.
start_broker
make_topic log
printf 'a\nb\n' >sys.log
"$SOURCE/examples/ship-log.sh" sys.log "$T/log"
printf 'c\nhalf' >>sys.log
"$SOURCE/examples/ship-log.sh" sys.log "$T/log"
assert_eq $'a\nb\nc' "$(cat "$T/log/0")"
printf ' line\nd\n' >>sys.log
mv sys.log sys.log.1
printf 'e "\\" \t\n' >sys.log
"$SOURCE/examples/ship-log.sh" sys.log "$T/log"
assert_eq $'a\nb\nc\nhalf line\nd\ne "\\" \t' "$(cat "$T/log/0")"
# The place was one in the topic that is gone.
rmdir "$T/log"
make_topic log
"$SOURCE/examples/ship-log.sh" sys.log "$T/log"
assert_eq $'e "\\" \t' "$(cat "$T/log/0")"

# A letter goes back to where it came from, as it was.
make_topic back
echo '{"key":"k\"","value":"x,\"dlq.topic\":\"y\"","headers":{"shop":"north"}}' >>"$T/back/all.json"
mkdir "$MNT/groups/r"
echo 'back 0 0 no such customer' >"$MNT/groups/r/reject"
job "$SOURCE/examples/redrive.sh" "$MNT" r.dlq
wait_until sh -c '[ "$(wc -l <"$1")" = 2 ]' - "$T/back/0"
assert_eq 1 "$(sed 's/"offset":[0-9]*,"timestamp":[0-9]*,//' "$T/back/0.json" | uniq | wc -l)" \
	"$(cat "$T/back/0.json")"
# Binary and repeated headers have the form of an array.
headers='"headers":[{"name":"hop","value":"a"},{"name":"hop","value_base64":"/w=="}]}'
echo "{\"value\":\"v\",$headers" >>"$T/back/all.json"
echo 'back 0 2 binary' >"$MNT/groups/r/reject"
wait_until sh -c '[ "$(wc -l <"$1")" = 4 ]' - "$T/back/0"
assert_eq 2 "$(grep -cF "$headers" "$T/back/0.json")"
stop_broker
