#!/bin/bash
# A start is refused where either sysctl bounds the age of FUSE requests: the kernel would abort the
# mount under a reader that waits for the next record.
. "$LIB/lib.sh"

need_root
need unshare
# Not every kernel has these, so they are files here.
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
