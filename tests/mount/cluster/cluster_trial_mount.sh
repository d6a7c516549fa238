#!/bin/bash
# A new broker tries to mount before it joins its cluster. A script that waits for the mount point
# must not take that trial for the real mount, because it would then write to the underlying disk.
. "$LIB/lib.sh"
need_root
need strace

# The other broker never starts, so this one only gets as far as the trial.
new=$CASE_DIR/new
job unshare -n strace -Df -s 4096 -o "$CASE_DIR/calls" -e trace=mount,rmdir \
	"$TOPICFS" broker --mount "$new" --data "$new-data" \
	--listen 127.0.0.1:9311 --cluster 1@127.0.0.1:9311,2@127.0.0.1:9312 2>"$CASE_DIR/new.out"
wait_until grep -q ' mount(' "$CASE_DIR/calls"
assert_fails grep -F "\"$new\"" "$CASE_DIR/calls"
wait_until grep -q ' rmdir(.* = 0$' "$CASE_DIR/calls"
assert_eq "" "$(ls -A "$new")" "the mount point is empty"
end_job "$JOB" KILL
