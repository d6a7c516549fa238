#!/bin/bash
# The broker does not start if either sysctl sets a timeout for FUSE requests. The kernel would
# abort the mount while a reader waits for the next record.
. "$LIB/lib.sh"

need_root
need unshare
# Not every kernel has these sysctls, so ordinary files replace them.
mkdir -p "$CASE_DIR/fs/fuse"
for name in default_request_timeout max_request_timeout; do
	printf '0\n' | tee "$CASE_DIR/fs/fuse/"{default,max}_request_timeout >/dev/null
	printf '30\n' >"$CASE_DIR/fs/fuse/$name"
	status=0
	said=$(unshare -m bash -euc 'mount --make-rprivate /
		mount --bind "$CASE_DIR/fs" /proc/sys/fs
		exec timeout 20 "$TOPICFS" broker --mount "$1" --data "$2"
		' - "$MNT" "$DATA" </dev/null 2>&1) || status=$?
	assert_eq 1 "$status" "$name"
	assert_match "fs.fuse.$name is set, .* set it to 0" "$said"
done
