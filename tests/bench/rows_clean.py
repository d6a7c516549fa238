"""Compaction benchmarks: compaction throughput, and its effect on appends to another topic."""
import os
import shutil
import sys

from sides import Failed, Mount, call

FILL_MB = 64
KEYS = 20000
LIMIT_S = 300

# Appends the given number of MB of 90-byte records, cycling through a fixed set of keys.
FILL = """
import os, sys
topic, size, keys = sys.argv[1], int(sys.argv[2]) << 20, int(sys.argv[3])
os.mkdir(topic)
with open(topic + "/config", "w") as config:
    config.write("segment.bytes=8388608\\n")
fd = os.open(topic + "/0.json", os.O_WRONLY | os.O_APPEND)
for first in range(0, size // 91, 7000):
    os.write(fd, b"".join(b'{"key":"%d","value":"%s"}\\n' % (n * 7919 % keys, b"v" * 90)
                          for n in range(first, first + 7000)))
"""

# Enables compaction and waits until every segment except the last is compacted. Prints the elapsed
# time and the amount of data.
CLEAN = """
import os, re, sys, time
topic = sys.argv[1]
def status(name):
    with open(topic + "/status") as text:
        found = re.search(" %s=([0-9]+)" % name, text.read())
    return int(found[1]) if found else 0
size, end, begin = status("size"), status("end"), time.monotonic()
with open(topic + "/config", "w") as config:
    config.write("cleanup.policy=compact\\nmin.cleanable.dirty.ratio=0\\n")
while end - status("cleaned") > 80000:
    time.sleep(0.2)  # while somebody asks the cleaning rests
print(time.monotonic() - begin, size)
"""


def python(program, *args):
    code, out, err = call([sys.executable, "-c", program, *map(str, args)], LIMIT_S)
    if code:
        raise Failed("the topic to be cleaned: " + (err.strip().splitlines() or ["no word"])[-1])
    return out


class Table:
    """A broker with a large uncompacted topic. It lasts for one run."""

    def __init__(self, bench):
        argv = [*bench.broker_argv("clean-mnt", "clean-data"), "--set",
                "log.cleaner.backoff.ms=10"]
        self.data = bench.sub("clean-data")
        self.bench = bench
        self.mount = Mount(argv, bench.sub("clean-mnt"), bench.sub("clean.log"))
        self.topic = os.path.join(self.mount.dir, "topics", "table")

    def __enter__(self):
        os.makedirs(self.data)
        self.bench.mounts.append(self.mount)
        self.mount.start()
        python(FILL, self.topic, FILL_MB, KEYS)
        return self

    def __exit__(self, *why):
        self.mount.stop()
        self.bench.mounts.remove(self.mount)
        shutil.rmtree(self.data, ignore_errors=True)


def clean(bench):
    def run():
        with Table(bench) as table:
            seconds, size = python(CLEAN, table.topic).split()
            return {"bytes": int(size), "seconds": float(seconds)}
    return run


def cat(bench):
    def run():
        with Table(bench) as table:
            return bench.client("read", "--path", os.path.join(table.topic, "0"), "--seconds",
                                bench.seconds)
    return run


def append(bench, is_cleaned):
    """Appends to another topic. Compaction runs for longer than the appends."""
    def run():
        with Table(bench) as table:
            other = os.path.join(table.mount.dir, "topics", "other")
            script = 'mkdir "$1"'
            if is_cleaned:
                script += '; printf "cleanup.policy=compact\\n" >"$2/config"'
            code, _, err = call(["sh", "-c", script, "sh", other, table.topic], LIMIT_S)
            if code:
                raise Failed(err.strip())
            return bench.client("append", "--path", os.path.join(other, "0"), "--seconds",
                                bench.seconds)
    return run


def rows(bench, Row, Metric):
    return [
        Row("clean", "clean", {"cat": cat(bench), "topicfs": clean(bench)}, [
            Metric("compaction of 64 MiB, 20,000 keys", "bytes", "MB/s", under="cat")], rounds=3),
        Row("clean-append", "clean", {
            "plain": append(bench, False), "topicfs": append(bench, True)}, [
            Metric("append while another topic is compacted", "rate", "/s", under="plain")])]
