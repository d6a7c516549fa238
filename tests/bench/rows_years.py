"""Benchmarks of large data directories: 100,000 partitions, and one partition of 1 TiB."""
import os
import subprocess

from rows_clean import LIMIT_S
from sides import Failed, Mount, call, touch, unmount

PARTITIONS = 100000
TOPICS = 2  # a topic has at most 65,536 partitions
TIB = 1 << 40

MAKE = """cd "$1"; shift
for topic; do
    mkdir ${topic%=*}
    echo num.partitions=${topic#*=} >${topic%=*}/config
    echo x >>${topic%=*}/0
done"""


class Data:
    """A data directory whose partitions each hold a given number of bytes, in sparse files. It is
    created on first use."""

    def __init__(self, bench, name, partitions, size):
        self.bench, self.partitions, self.size = bench, partitions, size
        self.name = name

    def broker(self):
        bench, data = self.bench, self.bench.sub(self.name + "-data")
        if bench.sides["topicfs"].absent:
            raise Failed(bench.sides["topicfs"].absent)
        mount = Mount(bench.broker_argv(self.name + "-mnt", self.name + "-data"),
                      bench.sub(self.name + "-mnt"), bench.sub(self.name + ".log"))
        if os.path.isdir(data):
            return mount
        os.makedirs(data)
        bench.mounts.append(mount)
        try:
            mount.start()
            touch(["sh", "-euc", MAKE, "sh", os.path.join(mount.dir, "topics"),
                   *("%s=%d" % topic for topic in self.partitions.items())])
        finally:
            mount.stop()
            bench.mounts.remove(mount)
        for topic, cnt in self.partitions.items():
            subprocess.run([bench.fill_path, data, topic, str(cnt), str(self.size)], check=True)
        return mount

    def start(self):
        """Measures the time from exec to the first append."""
        mount = self.broker()
        path = os.path.join(mount.dir, "topics", next(iter(self.partitions)), "0")
        try:
            return self.bench.client("start", "--path", path, "--log",
                                     self.bench.sub(self.name + ".log"), "--", *mount.argv)
        finally:
            unmount(mount.dir)

    def rss(self):
        """Measures resident memory after startup, and again after all logs have been opened."""
        mount = self.broker()
        self.bench.mounts.append(mount)
        try:
            mount.start()
            begin = mount.rss_kib()
            script = 'cat "$1"/topics/*/status >/dev/null'
            code, _, err = call(["sh", "-c", script, "sh", mount.dir], LIMIT_S)
            if code:
                raise Failed(err.strip())
            return {"rss": begin, "rss_open": mount.rss_kib()}
        finally:
            mount.stop()
            self.bench.mounts.remove(mount)


def rows(bench, Row, Metric):
    many = Data(bench, "years", {"t%d" % n: PARTITIONS // TOPICS for n in range(TOPICS)}, 1)
    large = Data(bench, "tib", {"t": 1}, TIB)
    return [
        Row("years-start", "years", {"topicfs": many.start}, [
            Metric("start, 100,000 partitions", "first_ns", "ns")], rounds=3),
        Row("years-rss", "years", {"topicfs": many.rss}, [
            Metric("  RSS", "rss", "KiB"),
            Metric("  all of them open", "rss_open", "KiB")], rounds=1),
        Row("years-open", "years", {
            "plain": bench.start_arm("topicfs", False), "topicfs": large.start}, [
            Metric("start, a partition of 1 TiB, 1,024 segments", "first_ns", "ns",
                   under="plain")])]
