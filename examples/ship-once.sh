#!/bin/sh
# Ships a log into a topic, exactly once, even if this script or the broker crashes.
#
#   mkdir mnt/topics/web
#   examples/ship-once.sh access.log mnt/topics/web/producers/host7         until Ctrl-C
#
# The size of the producer file is the number of bytes that the broker has received, so the script
# resumes from there. It does not get past a line that the topic rejects. To skip that line, restart
# the script with the ID@skip=POSITION that the mount's errors file gives.
#
# After a rotation by rename or by copy and truncation, the script finishes the old file and then
# ships the newer ones. It looks for them as FILE.* and FILE-*, and reports a file that was
# compressed or deleted too early. The producer's stream is the concatenation of all files. STATE
# records the file being shipped and its position in the stream. It is a hidden file next to
# the log by default, and is saved before the first byte of a new file is sent.
#
# Needs: sh and GNU coreutils.
# shellcheck disable=SC2015,SC3013 # `a && b || c` is intended, and every sh has -nt and -ef.
set -u

if [ $# -lt 2 ] || [ $# -gt 3 ]; then
	echo "usage: ship-once.sh FILE TOPIC_DIR/producers/ID [STATE]" >&2
	exit 2
fi
log=$1 producer=$2
name=$(basename "$(dirname "$(dirname "$2")")")/$(basename "${2%@skip=*}")
state=${3:-$(dirname "$1")/.$(basename "$1").$(echo "$name" | cksum | cut -d ' ' -f 1).shipped}
START_MAX=65536 CHUNK_MAX=16777216

# The file being shipped starts at position `base` of the stream. It is recognized by its inode and
# the checksum of its first `len` bytes. The `old_` values describe the previous file.
base=0 inode=0 len=0 sum=0 old_inode=0 old_len=0 old_sum=0 old_size=0
[ ! -s "$state" ] || read -r base inode len sum old_inode old_len old_sum old_size <"$state" || exit

# Each chunk is copied to this unlinked file, and is checked before it is sent.
chunk=$(mktemp) && exec 5<>"$chunk" && rm "$chunk" || exit
chunk=/dev/fd/5

report() {
	echo "ship-once.sh: $*" >&2
}

size_of() {
	stat -L -c %s "$1"
}

inode_of() {
	stat -L -c %i "$1"
}

# sum_of FILE LENGTH
sum_of() {
	head -c "$2" "$1" | cksum | tr ' ' -
}

# Without the state, a rotation could not be resumed after a crash. The first file does not need it.
save() {
	echo "$base $inode $len $sum $old_inode $old_len $old_sum $old_size" >"$state.new" &&
		sync "$state.new" && mv "$state.new" "$state" && sync "$(dirname "$state")" &&
		return
	[ "$base" = 0 ] && return
	report "cannot save $state; pass a writable STATE"
	exit 1
}

# resend POSITION: writes the input at that position. Fails with 1 if the broker has other bytes
# there, and with 2 after any other error.
resend() {
	error=$(LC_ALL=C dd of="$producer" bs=1M seek="$1" oflag=seek_bytes conv=notrunc,nocreat \
		status=none 2>&1) && return
	case $error in *'Invalid argument'*) return 1 ;; esac
	report "$error"
	return 2
}

# Whether the file being shipped starts like FILE.
matches() {
	[ -f "$1" ] && [ "$(sum_of "$1" "$len")" = "$sum" ]
}

is_previous() {
	[ "$(inode_of "$1")" = "$old_inode" ] && [ "$(sum_of "$1" "$old_len")" = "$old_sum" ]
}

# Whether the log is still the file being shipped. Different files may start with the same header,
# so the log must also start like each copy that was made of that file.
is_log() {
	matches "$log" && [ "$(size_of "$log")" -ge "$sent" ] || return
	for copy in "$log".* "$log"-*; do
		[ "$copy" -nt "$state" ] && matches "$copy" && ! is_previous "$copy" || continue
		n=$(head -c "$START_MAX" "$copy" | wc -c)
		[ "$(sum_of "$copy" "$n")" = "$(sum_of "$log" "$n")" ] || return
	done
}

# Sets $file to the present name of the file being shipped, or to "" if it is gone.
locate() {
	for file in "$log".* "$log"-*; do
		[ -f "$file" ] && [ "$(inode_of "$file")" = "$inode" ] && matches "$file" && return
	done
	file=$log
	is_log && return
	# Take the first copy since the state was saved, or else the last one before.
	after='' earlier=''
	for copy in "$log".* "$log"-*; do
		matches "$copy" && ! is_previous "$copy" || continue
		if [ "$copy" -nt "$state" ]; then
			[ -n "$after" ] && [ "$copy" -nt "$after" ] || after=$copy
		else
			[ -n "$earlier" ] && [ "$earlier" -nt "$copy" ] || earlier=$copy
		fi
	done
	file=${after:-$earlier}
}

# Sets $next to the file after $file, and $skipped to the rotated files before it that cannot be
# shipped. If $file is gone, any rotated file could be a changed copy of it.
find_next() {
	next='' skipped=''
	for copy in "$log".* "$log"-*; do
		[ -s "$copy" ] && [ "$copy" -nt "${file:-$state}" ] || continue
		! is_previous "$copy" || continue
		case ${file:+found}:$copy in
		:* | *.gz | *.bz2 | *.xz | *.zst | *.lz4 | *.zip) skipped="$skipped $copy" ;;
		*) [ -n "$next" ] && [ "$copy" -nt "$next" ] || next=$copy ;;
		esac
	done
	[ -n "$next" ] || [ ! -s "$log" ] || next=$log
}

# note 4<FILE: recognizes the file by as many of its first bytes as it has.
note() {
	head -c "$START_MAX" /dev/fd/4 >"$chunk" && [ -s "$chunk" ] || return
	[ "$len" = 0 ] || matches "$chunk" || return
	inode=$(inode_of /dev/fd/4) len=$(size_of "$chunk") sum=$(sum_of "$chunk" "$START_MAX")
}

# ship 3>>PRODUCER 4<FILE: appends the next chunk. The log may be truncated at any moment, so the
# chunk is valid only if the file still has the same start afterward.
ship() {
	if [ "$len" -lt "$START_MAX" ] || [ "$(inode_of /dev/fd/4)" != "$inode" ]; then
		note && save || return
	fi
	dd if=/dev/fd/4 of="$chunk" bs=1M skip="$sent" count="$CHUNK_MAX" \
		iflag=skip_bytes,count_bytes status=none && matches /dev/fd/4 && cat "$chunk" >&3
}

# Continues with $next. The old file's last line may lack its newline, which is then the byte just
# before the new `base`.
switch() {
	sync "$producer" || return
	[ "$size" = 0 ] || echo | resend $((size - 1))
	case $? in 0) start=$size ;; 1) start=$((size + 1)) ;; *) return 1 ;; esac
	head -c "$START_MAX" <&4 >"$chunk" && [ -s "$chunk" ] || return
	# There may have been another rotation, or more lines, since the files were located.
	before=$file:$next
	locate
	find_next
	[ "$before" = "$file:$next" ] || return 0
	[ -z "$file" ] || [ "$(size_of "$file")" -le "$sent" ] || return 0
	[ "$next" -ef /dev/fd/4 ] || return 0
	[ -n "$file" ] || report "the old $log is gone; lines after byte $sent were not shipped"
	[ -z "$skipped" ] || report "not shipped:$skipped"
	old_inode=$inode old_len=$len old_sum=$sum old_size=$sent
	[ -z "$file" ] || old_inode=$(inode_of "$file")
	base=$start inode=$(inode_of /dev/fd/4) len=$(size_of "$chunk")
	sum=$(sum_of "$chunk" "$START_MAX")
	save
}

# Without a state, the producer's stream must be the start of the log.
adopt() {
	if [ "$size" -gt "$(size_of /dev/fd/4)" ]; then
		report "$log is shorter than the data already shipped, and $state is missing"
		exit 1
	fi
	head -c $((size < START_MAX ? size : START_MAX)) /dev/fd/4 | resend 0
	case $? in
	0) note && save ;;
	1) report "$log differs from the data already shipped, and $state is missing" && exit 1 ;;
	*) return 1 ;;
	esac
}

report_late_lines() {
	for copy in "$log".* "$log"-*; do
		[ "$copy" -nt "$state" ] && is_previous "$copy" || continue
		[ "$(size_of "$copy")" -gt "$old_size" ] || continue
		report "not shipped: $copy after byte $old_size, written after the rotation"
		old_size=$(size_of "$copy")
		save
	done
}

# step 3>>PRODUCER: succeeds if there may be more to do. Opening the producer file fences earlier
# writers, such as a cat left by a killed shipper, so the size cannot change after it is read. It
# also keeps the ID from expiring while the log is idle.
step() {
	size=$(stat -c %s - <&3) || return
	sent=$((size - base))
	if [ "$len" = 0 ]; then
		[ -s "$log" ] && adopt 4<"$log"
	elif [ "$sent" = -1 ]; then
		echo >&3
	elif [ "$sent" -lt 0 ]; then
		report "the broker has only $size bytes of $name; shipping this file again"
		base=$size
		save
	else
		report_late_lines
		locate
		if [ -n "$file" ] && [ "$(size_of "$file")" -gt "$sent" ]; then
			ship 4<"$file" || return
			# Pause at the end of the log, however fast it grows.
			[ "$file" != "$log" ] || [ "$(size_of "$chunk")" = "$CHUNK_MAX" ]
		elif [ "$file" != "$log" ]; then
			# A program writes to a renamed log until it starts the next one.
			find_next
			[ -n "$next" ] && switch 4<"$next"
		else
			return 1
		fi
	fi
}

[ -e "$log" ] || report "waiting for $log, which does not exist yet"
# Retry while no broker is running, and after a failed write (see the errors file in the mount).
while :; do
	step 3>>"$producer" || sleep 1
done
