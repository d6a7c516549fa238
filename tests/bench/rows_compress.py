"""Compression benchmarks: the compression ratio and the read throughput of closed segments."""
import glob
import os
import random
import re
import shutil
import time

from rows_clean import LIMIT_S
from sides import Failed, Mount, call

LOGS_MB = 100
WAIT_S = 60


def make_logs(path):
    """Builds the input by repeating this machine's logs up to the required size. Each repetition
    has different numbers and names."""
    lines = []
    for name in sorted(glob.glob("/var/log/**/*.log", recursive=True)):
        if os.access(name, os.R_OK):
            with open(name, "rb") as log:
                lines += [line for line in log if line.endswith(b"\n")]
    if not lines:
        raise Failed("this machine has no logs in /var/log")
    rnd = random.Random(1)
    with open(path, "wb") as out:
        while out.tell() < LOGS_MB << 20:
            for line in lines:
                out.write(re.sub(rb"\d{2,}", lambda found: b"%0*d" % (
                    len(found[0]), rnd.randrange(10 ** len(found[0]))), line))


def run_shell(script, *args):
    code, out, err = call(["sh", "-euc", script, "sh", *args], LIMIT_S)
    if code:
        raise Failed((err.strip().splitlines() or ["no word"])[-1])
    return out


class Logs:
    """A broker with a topic that has one compressed, closed segment. It lasts for one run."""

    def __init__(self, bench):
        argv = bench.broker_argv("zst-mnt", "zst-data") + ["--set", "log.cleaner.backoff.ms=10"]
        self.bench, self.data = bench, bench.sub("zst-data")
        self.mount = Mount(argv, bench.sub("zst-mnt"), bench.sub("zst.log"))
        self.plain = logs_of(bench)
        self.packed = os.path.join(self.data, "logs-0", "0" * 20 + ".data.zst")

    def __enter__(self):
        os.makedirs(self.data)
        self.bench.mounts.append(self.mount)
        self.mount.start()
        run_shell("""cd "$1"; mkdir logs; echo compression.type=zstd >logs/config
            cat "$2" >>logs/0
            echo segment.bytes=1024 >logs/config; echo the next one >>logs/0""",
                  os.path.join(self.mount.dir, "topics"), self.plain)
        end = time.monotonic() + WAIT_S
        while os.path.exists(self.packed[:-4]) or not os.path.exists(self.packed):
            if time.monotonic() > end:
                raise Failed("the segment is not compressed after %d s" % WAIT_S)
            time.sleep(0.01)
        return self

    def __exit__(self, *why):
        self.mount.stop()
        self.bench.mounts.remove(self.mount)
        shutil.rmtree(self.data, ignore_errors=True)


def logs_of(bench):
    path = bench.sub("logs")
    if not os.path.exists(path):
        make_logs(path)
    return path


def whole(bench):
    """Runs single-threaded zstd -3 over the whole input."""
    def run():
        plain = logs_of(bench)
        run_shell('zstd -q -3 --single-thread -f "$1" -o "$1.zst"', plain)
        return {"ratio": os.path.getsize(plain) / os.path.getsize(plain + ".zst")}
    return run


def segment(bench):
    def run():
        with Logs(bench) as logs:
            return {"ratio": os.path.getsize(logs.plain) / os.path.getsize(logs.packed)}
    return run


def read(bench, by_zstdcat):
    def run():
        with Logs(bench) as logs:
            if not by_zstdcat:
                return bench.client("read", "--path", os.path.join(logs.mount.dir, "topics/logs/0"),
                                    "--seconds", bench.seconds)
            begin = time.monotonic()
            run_shell('zstdcat "$1" >/dev/null', logs.packed)
            return {"bytes": os.path.getsize(logs.plain), "seconds": time.monotonic() - begin}
    return run


def rows(bench, Row, Metric):
    return [
        Row("compress", "compress", {"zstd": whole(bench), "topicfs": segment(bench)}, [
            Metric("100 MB of logs, compressed to 1/n", "ratio", "", under="zstd")],
            rounds=3),
        Row("compress-read", "compress", {
            "zstdcat": read(bench, True), "topicfs": read(bench, False)}, [
            Metric("cat of a compressed segment", "bytes", "MB/s", under="zstdcat")])]
