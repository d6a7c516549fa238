#!/bin/bash
# flags: follower remote thin
# rsync --inplace copies a file into an empty partition, and out of any. It cannot append.
. "$LIB/lib.sh"

need rsync
start_broker
make_topic t
seq 1 2000 >"$CASE_DIR/0"
rsync --inplace --whole-file "$CASE_DIR/0" "$T/t/0"
assert_same "$CASE_DIR/0" "$T/t/0"
seq 2001 2500 >>"$CASE_DIR/0"
assert_fails rsync --append "$CASE_DIR/0" "$T/t/0"
seq 2001 2500 >>"$T/t/0"
assert_same "$CASE_DIR/0" "$T/t/0"
# And out again: what grew is what is copied.
rsync --inplace "$T/t/0" "$CASE_DIR/copy"
assert_same "$CASE_DIR/0" "$CASE_DIR/copy"
echo more >>"$T/t/0"
rsync --append "$T/t/0" "$CASE_DIR/copy"
assert_same "$T/t/0" "$CASE_DIR/copy"
# Without --inplace rsync makes a file of another name first, which does not exist here.
assert_fails rsync "$CASE_DIR/0" "$T/t/0"
assert_errors_line ' EPERM .*topics/t/\.0\.'
stop_broker
