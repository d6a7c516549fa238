"""The longest wait of a steady writer while another user does heavy work on the same broker.

The writer appends one line per millisecond. The reference is a second writer, which appends to a
plain file on the same disk at the same time. Run as a program, this file does the work and prints
the waits as JSON."""
import json
import multiprocessing
import os
import shutil
import subprocess
import sys
import time

from sides import MOUNTS, Failed, Mount, call

LIMIT_S = 600
WORK = {
    "nothing": "sleep 1",
    "7 GB are written": "mkdir topics/big; yes $(seq -s, 250) | dd of=topics/big/0 bs=512K "
                        "count=13400 iflag=fullblock oflag=append conv=notrunc,fsync status=none",
    "retention deletes 1 GiB": "echo retention.bytes=5500000000 >topics/big/config; "
                               "while grep -q ' start=0 ' topics/big/status; do sleep .1; done; "
                               "sleep 1",
    "a topic of 6 GB is deleted": "rmdir topics/big; purge big",
    "20,000 partitions are created": "echo create wide num.partitions=20000 >cluster/control; "
                                     "cat topics/wide/status",
    "their status is read": "cat topics/wide/status",
    "metrics are read": "cat metrics",
    "a group joins them": "mkdir groups/g; "
                          "timeout 1 cat groups/g/topics/wide@commit=next-read || [ $? = 124 ]",
    "they are deleted": "rmdir topics/wide; purge wide",
    "50 MB are committed": "mkdir topics/t transactions/x; exec 3<>transactions/x/control; "
                           "echo begin >&3; yes $(seq -s, 30) | head -n 600000 "
                           ">>transactions/x/topics/t/0; echo commit >&3"}
PURGE = ('purge() { echo purge all >cluster/control; '
         'while ls -f "$0" | grep -q "^$1-"; do sleep .5; done; }; ')


def write_steadily(path, longest):
    fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    while True:
        began = time.monotonic_ns()
        os.write(fd, b"tick\n")
        longest.value = max(longest.value, time.monotonic_ns() - began)
        time.sleep(0.001)


def measure(topics, data, plain):
    os.mkdir(f"{topics}/steady")
    paths = {"topicfs": f"{topics}/steady/0", "plain file": plain}
    forking = multiprocessing.get_context("fork")
    longest = {side: multiprocessing.RawValue("q") for side in paths}
    writers = [forking.Process(target=write_steadily, args=(path, longest[side]),
                               daemon=True) for side, path in paths.items()]
    results = {side: {} for side in paths}
    for writer in writers:
        writer.start()
    for name, command in WORK.items():
        time.sleep(0.3)
        for value in longest.values():
            value.value = 0
        subprocess.run(["bash", "-ec", PURGE + command, data], cwd=os.path.dirname(topics),
                       stdout=subprocess.DEVNULL, check=True)
        time.sleep(0.2)
        for side, value in longest.items():
            results[side][name] = value.value
    if not all(writer.is_alive() for writer in writers):
        sys.exit("a writer has failed")
    return results


def run(bench):
    os.mkdir(bench.sub("stalls"))
    node = Mount([*bench.broker_argv("stalls/mount", "stalls/data"), "--set",
                  "log.retention.check.interval.ms=500", "--set", "trash.retention.ms=1d"],
                 bench.sub("stalls/mount"), bench.sub("stalls.log"))
    MOUNTS.append(node)
    try:
        node.start()
        status, out, err = call([sys.executable, __file__, f"{node.dir}/topics",
                                 bench.sub("stalls/data"), bench.sub("stalls/plain")], LIMIT_S)
    finally:
        node.stop()
        MOUNTS.remove(node)
        shutil.rmtree(bench.sub("stalls"))
    if status:
        raise Failed(err.strip()[-200:])
    return json.loads(out)


def rows(bench, Row, Metric):
    results = {}

    def take(side):
        """One run serves both arms."""
        if side not in results:
            results.update(run(bench))
        return results.pop(side)

    arms = {side: lambda side=side: take(side) for side in ("topicfs", "plain file")}
    metrics = [Metric(f"longest wait: {name}", name, "ns", under="plain file")
               for name in WORK]
    return [Row("stalls", "stalls", arms, metrics, rounds=5)]


if __name__ == "__main__":
    json.dump(measure(*sys.argv[1:]), sys.stdout)
