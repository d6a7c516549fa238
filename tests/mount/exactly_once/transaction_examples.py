#!/usr/bin/env python3
# flags: slow timeout=120 thin
# Shell and Python consume-transform-produce workers and their broker are killed at random. The
# output has each input record once.
import random
from t import *

KILLS = int(os.environ.get("TOPICFS_KILLS", "10"))
CHANCE = random.Random(4)
RECORDS = KILLS * 40
SOURCE = os.environ.get("SOURCE", os.path.dirname(os.path.dirname(LIB)))
KINDS = ["sh", "py"]


class Worker:
    """A supervised worker, which is restarted when it exits."""

    def __init__(self, kind):
        self.kind, self.process = kind, None
        self.keep()

    def keep(self):
        if self.process is None or self.process.poll() is not None:
            with open(CASE_DIR + "/workers", "ab") as log:
                self.process = subprocess.Popen(
                    [f"{SOURCE}/examples/exactly-once.{self.kind}", MNT, "g", "in", "out",
                     "worker-" + self.kind], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self):
        self.process.kill()
        self.process.wait()


def results():
    return [line.split()[-1] if b"{" not in line else json.loads(line[6:])["value"].encode()
            for line in read("out/all").splitlines()]


with Broker() as broker:
    make_topic("in", 3)
    make_topic("out", 2)
    make_group("g", "commit=manual")
    for i in range(RECORDS):
        append(f"in/{i % 3}", b"%d\n" % i)
    workers = [Worker(kind) for kind in KINDS]
    for kill in range(KILLS):
        wanted = RECORDS * (kill + 1) // (KILLS + 1)

        def is_due():
            for w in workers:
                w.keep()
            return len(results()) >= wanted
        wait_until(is_due, 60)
        if kill % 3 == 2:
            os.kill(broker.pid, signal.SIGKILL)
        else:
            workers[kill % 2].kill()
    wanted = RECORDS
    wait_until(is_due, 60)
    done = results()
    assert_eq(sorted(b"%d" % i for i in range(RECORDS)), sorted(done))
    assert_eq(RECORDS, sum(committed("g", "in", p) for p in range(3)))
    for w in workers:
        w.kill()
