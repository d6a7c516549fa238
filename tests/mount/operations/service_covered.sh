#!/bin/bash
# If files were written into the mount point while no broker ran, the next startup names them, and
# the mount hides them. An immutable mount point rejects such writes, and can still be mounted.
. "$LIB/lib.sh"

need_root
need chattr
start_broker
make_topic orders
stop_broker
mkdir -p "$T/orders"
echo lost >>"$T/orders/0"
start_broker
assert_log "WARN $MNT: .* topics/orders/0; "
assert_eq "" "$(cat "$T/orders/0")"
stop_broker
assert_eq lost "$(cat "$T/orders/0")"

# Make the mount point immutable, as the systemd unit does.
rm -r "$T"
old=$(wc -l <"$LOG")
if chattr +i "$MNT"; then
	assert_fails mkdir -p "$T/orders"
	start_broker
	echo kept >>"$T/orders/0"
	stop_broker
	assert_fails mkdir -p "$T/orders"
	chattr -i "$MNT"
fi
assert_eq "" "$(tail -n "+$((old + 1))" "$LOG" | grep "WARN $MNT" || :)"
