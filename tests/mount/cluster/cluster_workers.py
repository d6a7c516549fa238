#!/usr/bin/env python3
# flags: slow timeout=180
# The workers in examples/ run on one mount of a cluster while each broker process crashes in turn,
# including their own. The output has each input record once. The Python worker pauses but never
# exits.
import signal

from three import *

SOURCE = os.environ["SOURCE"]
RECORDS, KILLS = 400, 6


class Worker:
    def __init__(self, node, kind):
        self.argv = [f"{SOURCE}/examples/exactly-once.{kind}", node.mnt, "g", "in", "out", kind]
        self.starts, self.process = 0, None

    def keep(self):
        """Restarts the worker whenever it exits, like a supervisor."""
        if self.process is None or self.process.poll() is not None:
            with open(CASE_DIR + "/workers", "ab") as log:
                self.process = subprocess.Popen(self.argv, stdin=subprocess.DEVNULL, stdout=log,
                                                stderr=log)
            self.starts += 1


def results(node):
    lines = [line for p in range(2) for line in node.read(f"topics/out/{p}").splitlines()]
    return [line.split()[-1] if b"{" not in line else json.loads(line[6:])["value"].encode()
            for line in lines]


with Cluster() as cluster:
    one = cluster[1]
    for name, cnt in (("in", 3), ("out", 2)):
        os.mkdir(one.path("topics/" + name))
        one.append(f"topics/{name}/config", b"num.partitions=%d\n" % cnt)
        cluster.wait_in_sync(name)
    os.mkdir(one.path("groups/g"))
    one.append("groups/g/config", b"commit=manual\n")
    cluster.wait_in_sync("__consumer_offsets")
    inputs = [b"%d" % i for i in range(RECORDS)]
    workers = [Worker(one, kind) for kind in ("sh", "py")]

    def are_done(cnt):
        for w in workers:
            w.keep()
        return len(results(one)) >= cnt

    for kill in range(KILLS):
        part = inputs[RECORDS * kill // KILLS:RECORDS * (kill + 1) // KILLS]
        for i, line in enumerate(part):
            one.append(f"topics/in/{i % 3}", line + b"\n")
        wait_until(lambda cnt=RECORDS * kill // KILLS + 9: are_done(cnt), 60)
        # If another broker were still out of sync, all writes would be rejected.
        for name in ("in", "out", "__consumer_offsets"):
            cluster.wait_in_sync(name)
        os.kill(cluster[kill % 3 + 1].pid, signal.SIGKILL)
    wait_until(lambda: are_done(RECORDS), 60)
    for node in cluster:
        assert_eq(sorted(inputs), sorted(results(node)))
    assert_eq(1, workers[1].starts)
    for w in workers:
        w.process.kill()
        w.process.wait()
