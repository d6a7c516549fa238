#!/usr/bin/env python3
# flags: timeout=180
# A cluster broker that is killed or reloaded takes over its mount again. Open files, incomplete
# lines, streams and blocked calls continue, and in-flight writes are stored once.
import mmap
from three import *

stop = mmap.mmap(-1, 1)


def write(path, who):
    """Writes numbered lines, some in two halves, through one open file. Returns their count."""
    number = 0
    with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
        while not stop[0]:
            what = b"%d %d\n" % (who, number)
            cut = number % 3 and 2
            for piece in (what[:cut], what[cut:]) if cut else (what,):
                assert_eq(len(piece), os.write(fd, piece), "bytes written")
            number += 1
    return number


def follow(path):
    got = bytearray()
    with opened(path, os.O_RDONLY) as fd:
        while not got.endswith(b"end\n"):
            got += os.read(fd, 65536)
    return bytes(got)


def work(path, ret):
    """A group member that reads one record at a time."""
    with opened(path, os.O_RDONLY) as fd, open(ret, "wb", buffering=0) as done:
        while True:
            done.write(os.read(fd, 10000))


def restart(node, how):
    before = node.pid
    if how == "kill":
        os.kill(before, signal.SIGKILL)
    else:
        run(TOPICFS, "reload", node.mnt, cwd="/")
    wait_until(lambda: node.pid not in (before, node.process.pid), 20, "the next one is there")
    wait_until(lambda: node.said().count(": ready") > restart.cnt[node], 30, "it is ready")
    restart.cnt[node] = node.said().count(": ready")


with Cluster() as cluster:
    restart.cnt = {node: 1 for node in cluster}
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    cluster[1].make_group("g")
    writers = {who: Child(write, cluster[who].path("topics/t/0"), who) for who in NODES}
    readers = [Child(follow, cluster[n].path("topics/t/0@earliest")) for n in (1, 2)]
    workers = [Child(work, cluster[n].path("groups/g/topics/t"), f"{CASE_DIR}/worker{n}")
               for n in NODES]
    hows = ("kill", "reload", "kill", "reload", "kill", "kill")
    for node, how in zip((*cluster, *cluster), hows):
        restart(node, how)
        cluster.wait_in_sync("t")
    stop[0] = 1
    counts = {who: writer.result(40) for who, writer in writers.items()}
    cluster[1].append("topics/t/0", b"end\n")
    wanted = cluster[1].read("topics/t/0")
    print(counts)
    for who, cnt in counts.items():
        got = [int(line.split()[1]) for line in wanted.splitlines()[:-1]
               if int(line.split()[0]) == who]
        assert_eq(list(range(cnt)), got, f"lines of writer {who}")
    for reader in readers:
        assert reader.result(40) == wanted, "a reader has something else"

    def worked():
        lines = set()
        for n in NODES:
            with open(f"{CASE_DIR}/worker{n}", "rb") as f:
                lines.update(f.read().splitlines())
        return lines
    # The last records may be delivered again if the group coordinator changes.
    wait_until(lambda: worked() >= set(wanted.splitlines()), 40, "the group has all")
    for worker in workers:
        assert worker.status is None and not worker.kill()
        worker.wait()
