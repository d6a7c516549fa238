#!/usr/bin/env python3
# flags: slow timeout=120
# Records with old timestamps are also stored once if the leader crashes while they are in flight.
import threading

from three import *


def write_all(number):
    while not done.is_set():
        line = b'{"value":"%d %d %%d","timestamp":"2001-01-01T00:00:00Z"}\n'
        line = line % (number, counts[number])
        cluster[3].append("topics/t/0.json", b"".join(line % n for n in range(20)))
        counts[number] += 1


def let_write():
    before = sum(counts)
    wait_until(lambda: sum(counts) > before + 50, 30)


with Cluster() as cluster:
    done = threading.Event()
    counts = [0] * 6
    os.mkdir(cluster[3].path("topics/t"))
    writers = [threading.Thread(target=write_all, args=(i,)) for i in range(len(counts))]
    for writer in writers:
        writer.start()
    for _ in range(2):
        let_write()
        leader = cluster[int(cluster[3].status("t")[0]["leader"])]
        if leader.number != 3:
            leader.kill()
            let_write()
            leader.start()
            leader.wait_ready()
            cluster.wait_in_sync("t")
    done.set()
    for writer in writers:
        writer.join()
    got = cluster[3].read("topics/t/0").splitlines()
    assert_eq(len(set(got)), len(got), "each is stored once")
    assert_eq(20 * sum(counts), len(got), "and none is missing")
