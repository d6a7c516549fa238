#!/bin/sh
# Runs through a cluster's life cycle on one machine, under load. Three brokers form a cluster, a
# fourth joins, one is drained and removed, and the rest get a rolling upgrade. Writers on the
# brokers that stay up see no errors and lose no lines.
#
#     cluster.sh DIR [NEW]
#
# DIR is a new directory. NEW is the binary to upgrade to, by default the same one.
# TOPICFS is the initial binary, and PORT is the first of four ports.
set -eu
if [ $# -lt 1 ] || [ $# -gt 2 ]; then
	echo "usage: cluster.sh DIR [NEW]" >&2
	exit 2
fi
dir=$1
topicfs=${TOPICFS:-topicfs}
new=${2:-$topicfs}
port=${PORT:-9411}
for binary in "$topicfs" "$new"; do
	command -v "$binary" >/dev/null || {
		echo "cluster.sh: cannot find $binary; try TOPICFS=build/topicfs" >&2
		exit 1
	}
done
if [ -e "$dir/data.1" ]; then
	echo "cluster.sh: $dir already contains a cluster; use a new directory" >&2
	exit 1
fi
mkdir -p "$dir"

address() {
	echo "127.0.0.1:$((port + $1 - 1))"
}
three=1@$(address 1),2@$(address 2),3@$(address 3)

# start BROKER LIST: starts a broker with LIST as its --cluster.
start() {
	mkdir -p "$dir/mnt/$1"
	"$topicfs" broker --mount "$dir/mnt/$1" --data "$dir/data.$1" --node "$1" \
		--listen "$(address "$1")" --cluster "$2" 2>>"$dir/log.$1" &
	echo $! >"$dir/pid.$1"
}

# end BROKER: stops a broker and waits for it to exit.
end() {
	kill "$(cat "$dir/pid.$1")"
	wait "$(cat "$dir/pid.$1")"
	rm "$dir/pid.$1"
}

end_all() {
	rm -f "$dir"/load.*
	for pid in "$dir"/pid.*; do
		[ ! -e "$pid" ] || kill "$(cat "$pid")" 2>/dev/null || :
	done
	wait
}
trap end_all EXIT
trap 'exit 1' INT TERM

# until_is COMMAND...: retries the command until it succeeds.
until_is() {
	until "$@" 2>/dev/null; do
		sleep 0.1
	done
}

all_in_sync() {
	! grep -qvE 'replicas=([^ ]+) isr=\1 ' "$dir/mnt/1/cluster/partitions"
}

no_jobs() {
	[ -z "$(cat "$dir/mnt/$1/cluster/control")" ]
}

is_gone() {
	! kill -0 "$(cat "$dir/pid.$1")"
}

# load BROKER: writes to that broker's mount until `rest BROKER`.
load() {
	echo "$1" >"$dir/load.$1"
	turn=$((${turn:-0} + 1))
	(
		n=0
		while [ -e "$dir/load.$1" ]; do
			n=$((n + 1))
			line="$1 $turn $n"
			if echo "$line" >>"$dir/mnt/$1/topics/load/$((n % 3))"; then
				echo "$line" >>"$dir/written.$1"
			else
				echo "$line" >>"$dir/refused"
			fi
		done
		echo >"$dir/rests.$1"
	) &
}

rest() {
	rm "$dir/load.$1"
	until_is [ -e "$dir/rests.$1" ]
	rm "$dir/rests.$1"
}

echo "starting a three-broker cluster"
for i in 1 2 3; do
	start "$i" "$three"
done
for i in 1 2 3; do
	until_is [ -e "$dir/mnt/$i/errors" ]
done
echo 'create load num.partitions=3' >"$dir/mnt/1/cluster/control"
load 1
load 2

echo "adding broker 4 and reassigning a partition to it"
echo "add 4@$(address 4)" >"$dir/mnt/1/cluster/control"
start 4 "4@$(address 4),1@$(address 1)"
until_is [ -e "$dir/mnt/4/errors" ]
echo 'reassign load 0 4,1,2' >"$dir/mnt/1/cluster/control"
until_is no_jobs 1
load 4

echo "draining and removing broker 3"
echo 'drain 3' >"$dir/mnt/1/cluster/control"
until_is no_jobs 1
echo 'remove 3' >"$dir/mnt/1/cluster/control"
until_is is_gone 3
rm "$dir/pid.3"

echo "upgrading the remaining brokers"
topicfs=$new
for i in 1 2 4; do
	rest "$i"
	end "$i"
	start "$i" "$i@$(address "$i")"
	until_is [ -e "$dir/mnt/$i/errors" ]
	until_is all_in_sync
	load "$i"
done
for i in 1 2 4; do
	rest "$i"
done

[ ! -e "$dir/refused" ] || { echo "failed writes:"; cat "$dir/refused"; exit 1; }
sort "$dir"/written.* >"$dir/written"
cat "$dir"/mnt/2/topics/load/[0-2] | sort >"$dir/there"
cmp "$dir/written" "$dir/there"
echo "$(wc -l <"$dir/there") lines were written meanwhile; none was rejected, lost or duplicated"
