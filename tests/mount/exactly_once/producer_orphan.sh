#!/bin/bash
# A killed ship-once.sh may leave a child process that is still writing. A new ship-once.sh stores
# no duplicates, even if that child writes more after the script first reads the size.
. "$LIB/lib.sh"

cd "$CASE_DIR"
start_broker
make_topic t
seq 1 2000 >f
mkdir bin
mkfifo go over
# The first cat pauses halfway.
cat >bin/cat <<'EOF'
#!/bin/sh
PATH=$REAL
if ! mkdir first 2>/dev/null; then
	cat "$@"
	mkdir -p second
	exit
fi
head -n 1000 f
cat go
tail -n +1001 f
: >over
EOF
# That cat resumes after the second shipper first reads the size.
cat >bin/stat <<'EOF'
#!/bin/sh
PATH=$REAL
stat "$@"
if [ "$3" = - ] && rmdir killed 2>/dev/null; then
	: >go
	cat over
fi
EOF
chmod +x bin/*

ship() {
	job env REAL="$PATH" PATH="$CASE_DIR/bin:$PATH" \
		"$SOURCE/examples/ship-once.sh" f "$T/t/producers/f"
}

ship 2>first.err
wait_until test -s "$T/t/0"
end_job "$JOB" KILL
mkdir killed
ship 2>second.err
wait_until test -e second
assert_same f "$T/t/0"
stop_broker
