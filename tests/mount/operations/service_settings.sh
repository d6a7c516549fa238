#!/bin/bash
# --set and --config take the same names; an unknown one is refused at the start with the nearest
# known one, a bad value with its bounds, and nothing is made.
. "$LIB/lib.sh"

assert_refuses 'log.segment.bites.*log.segment.bytes' --set log.segment.bites=5000
assert_refuses 'num.partitions' --set num.partitions=0
assert_refuses 'num.partitions' --set num.partitions=many
assert_refuses 'no.*=|NAME=VALUE' --set no
assert_refuses 'unknown|option' --frobnicate
assert_refuses 'log-level' --log-level loud
assert_refuses 'cannot read .*absent' --config "$CASE_DIR/absent"
printf '# comment\n\nnum.partitions=3\nlog.rentention.ms=5\n' >"$CASE_DIR/config"
assert_refuses 'log.rentention.ms.*log.retention.ms' --config "$CASE_DIR/config"
[ ! -e "$DATA" ] || fail "a refused start made a data directory"

# As an editor of another system saves it.
printf '\xef\xbb\xbf# comment\r\n\r\nnum.partitions=3\r\n log.segment.bytes = 5000\r\n' \
	>"$CASE_DIR/config"
start_broker --config "$CASE_DIR/config" --set log.segment.bytes=6000
mkdir "$T/t"
[ -e "$T/t/2" ] && [ ! -e "$T/t/3" ] || fail "num.partitions of the file does not count"
assert_match '^segment.bytes=6000$' "$(cat "$T/t/config")" "--set is stronger"
restart_broker
assert_match '^segment.bytes=1073741824$' "$(cat "$T/t/config")" "a default of the broker"
[ -e "$T/t/2" ] || fail "num.partitions is the topic's own"
stop_broker

for command in "" init broker verify dump bench top mount cert rescue; do
	"$TOPICFS" $command --help >"$CASE_DIR/help" 2>&1 || fail "$command --help: exit status $?"
	grep -q '^Usage: topicfs' "$CASE_DIR/help" || fail "$(cat "$CASE_DIR/help")"
done
# The pages have every setting, with its default and its bounds as the program has them.
for page in "docs/reference/configuration.md" "docs/operations/upgrade.md"; do
	"$BUILD/tests/mount/settings_page" <"$SOURCE/$page" >"$CASE_DIR/page"
	diff "$SOURCE/$page" "$CASE_DIR/page" || fail "run make settings-page"
done
for page in "docs/topicfs.1" "docs/topicfs-http.1"; do
	"$SOURCE/packaging/tools/man-page" "$TOPICFS" <"$SOURCE/$page" >"$CASE_DIR/page"
	diff "$SOURCE/$page" "$CASE_DIR/page" || fail "run make settings-page"
done
"$TOPICFS" broker --help | sed -En 's/^  ([a-z.]+)=[^ ]*  \[.*\]$/\1/p' >"$CASE_DIR/told"
[ "$(wc -l <"$CASE_DIR/told")" -gt 20 ] || fail "no settings: $(cat "$CASE_DIR/told")"
while read -r name; do
	grep -q "^|.*\`$name\`" "$SOURCE/docs/reference/configuration.md" || fail "no row for $name"
	grep -qF "\\fB$name=" "$SOURCE/docs/topicfs.1" || fail "the man page lacks $name"
done <"$CASE_DIR/told"
assert_match '[0-9]' "$("$TOPICFS" --version)" "the version"
assert_fails "$TOPICFS" nonsense
assert_fails "$TOPICFS"
assert_eq "$("$TOPICFS" --help)" "$("$TOPICFS" 2>&1 >/dev/null || :)" "the list of commands"
assert_fails "$TOPICFS" broker --mount "$MNT"
