#!/bin/bash
# Processes the jobs of a queue. See docs/guides/languages.md.
queue=mnt/groups/workers
stop=false
trap 'stop=true' TERM

work() {
    # Your job goes here. $1 is a JSON record, which jq -r .value can decode.
    printf 'done %s\n' "$1"
}

# Prints two lines for each job: the record and its acknowledgment.
take_jobs() {
    jq -rc '., "accept \(.topic) \(.partition) \(.offset) lease=\(.lease)"' \
        < "$queue/topics/jobs@take=10,wait=1s"
}

until "$stop"; do
    jobs=$(take_jobs) || sleep 0.5 # No broker is running.
    while read -r job && read -r ack; do
        if work "$job" < /dev/null; then
            echo "$ack" >> "$queue/ack"
        fi
    done <<< "$jobs"
done
exit 0
