#!/bin/bash
# An ordinary user runs a broker through fusermount3, with a mount of its own, and starts it again
# after a stop and after a kill; a reload goes on with its mount. It is nobody: fusermount3 wants a
# user who has a name.
. "$LIB/lib.sh"

need_root
need unshare fusermount3 setpriv
chmod 755 "$CASE_DIR"
mkdir "$CASE_DIR/home"
rmdir "$MNT"
MNT=$CASE_DIR/home/mnt
mkdir "$MNT"
T=$MNT/topics
DATA=$CASE_DIR/home/data
LOG=$CASE_DIR/home/log
touch "$LOG"
mknod "$CASE_DIR/fuse" c 10 229
chmod 666 "$CASE_DIR/fuse"
chown -R "$(id -u nobody):$(id -g nobody)" "$CASE_DIR/home"
mkdir "$CASE_DIR/home/foreign"
cat >"$CASE_DIR/inside" <<'END'
set -eu
mount --make-rprivate /
mount --bind "$1/fuse" /dev/fuse
export CASE_DIR=$1/home
exec setpriv --reuid="$(id -u nobody)" --regid="$(id -g nobody)" --clear-groups \
	bash -euc '. "$LIB/lib.sh"
'"$2"
END
unshare -m bash "$CASE_DIR/inside" "$CASE_DIR" '
start_broker
make_topic t 2
echo one >>"$T/t/0"
assert_eq one "$(cat "$T/t/0")"
assert_eq "$(id -u nobody)" "$(stat -c %u "$T")"
assert_eq fuse.topicfs "$(findmnt -no FSTYPE "$MNT")"
python3 "$LIB/sys" open "$T/t/0" wronly,append , write "two\n" , fsync
echo retention.ms=-1 >"$T/t/config"
bash -c "exec >\"\$0\"; printf retention.ms=; kill -KILL \$\$" "$T/t/config" || :
assert_errors_line "its writer was killed"
bash -c "exec >\"\$0\"; printf segment.ms=; printf 700000" "$T/t/config"
assert_eq 2 "$(grep -cx -e retention.ms=-1 -e segment.ms=700000 "$T/t/config")"
job cat "$T/t/0@latest" >"$CASE_DIR/cat"
wait_until is_waiting "$JOB"
stop_broker
start_broker
assert_eq "one two" "$(echo $(cat "$T/t/0"))"
kill_broker
start_broker
assert_eq "one two" "$(echo $(cat "$T/t/0"))"
# The next broker takes over the mount.
exec 9>>"$T/t/1"
printf half >&9
kill -KILL "$(serving)"
echo " of it" >&9
"$TOPICFS" reload "$MNT"
echo more >&9
exec 9>&-
assert_eq "half of it more" "$(echo $(cat "$T/t/1"))"
stop_broker
# The user needs no permissions on its own directory, but cannot mount on that of root.
MNT=$CASE_DIR/foreign assert_refuses "requires write permission.* its owner"
chmod 0 "$MNT"
start_broker
assert_eq "one two" "$(echo $(cat "$T/t/0"))"
stop_broker
'
