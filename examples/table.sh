#!/bin/sh
# A compacted topic as a table: prints the newest record of each key, or of one key.
#
#   mkdir mnt/topics/users
#   echo cleanup.policy=compact >mnt/topics/users/config
#   echo '{"key":"anna","value":"Berlin"}' >>mnt/topics/users/all.json     # set
#   echo '{"key":"anna","value":null}' >>mnt/topics/users/all.json         # delete
#   examples/table.sh mnt/topics/users [anna]
#
# Compaction runs only periodically, so a key may have several records, the newest last. Write KEY
# with JSON escapes but without the surrounding quotes. The exit status is 1 if KEY is not found.
#
# Needs: sh, awk.
if [ $# -lt 1 ] || [ $# -gt 2 ]; then
	echo "usage: table.sh TOPIC_DIR [KEY]" >&2
	exit 2
fi
records=$(cat "$1/all.json") || exit 2
printf '%s\n' "$records" | ONE=${2-} HAS_ONE=$# awk '
match($0, /"key":"([^"\\]|\\.)*"/) {
	key = substr($0, RSTART + 7, RLENGTH - 8)
	if (ENVIRON["HAS_ONE"] == 2 && key != ENVIRON["ONE"])
		next
	if (!(key in newest))
		keys[cnt++] = key
	newest[key] = substr($0, RSTART + RLENGTH, 14) == ",\"value\":null," ? "" : $0
}
END {
	for (i = 0; i < cnt; i++)
		if (newest[keys[i]] != "") {
			print newest[keys[i]]
			found = 1
		}
	exit ENVIRON["HAS_ONE"] == 2 && !found
}'
