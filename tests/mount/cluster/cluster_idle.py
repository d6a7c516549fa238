#!/usr/bin/env python3
# flags: slow timeout=90
# A member waits for records while other requests from its mount keep the coordinator busy. The
# coordinator does not accumulate responses that were already delivered. When it crashes, the member
# keeps waiting, however long it has already waited.
from concurrent.futures import ThreadPoolExecutor

from three import *

TIMEOUT_S = 6
KEPT_KIB = 1024


def memory_kib(node):
    with open(f"/proc/{node.pid}/status", encoding="utf-8") as f:
        return int(re.search(r"VmRSS:\s+(\d+)", f.read())[1])


with ThreadPoolExecutor() as pool, \
        Cluster("--set", f"request.timeout.ms={TIMEOUT_S * 1000}") as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].make_group("g")
    cluster.wait_in_sync("__consumer_offsets")
    parts = cluster[1].read("cluster/partitions")
    leader = cluster[int(re.search(rb"topic=__consumer_offsets partition=0 leader=(\d+)",
                                   parts)[1])]
    other = next(node for node in cluster if node is not leader)
    with opened(other.path("groups/g/topics/t"), os.O_RDONLY) as fd, \
            opened(other.path("groups/g/lag"), os.O_RDONLY) as lag:
        line = pool.submit(os.read, fd, 100)
        wait_until(lambda: json.loads(other.read("groups/g/state"))["members"], 20, "it waits")
        begin, before = time.monotonic(), memory_kib(leader)
        for _ in range(12000):
            assert_eq(b"T", os.pread(lag, 1, 0))
        grown = memory_kib(leader) - before
        assert grown < KEPT_KIB, f"{grown} KiB more"
        wait_until(lambda: time.monotonic() > begin + TIMEOUT_S, 2 * TIMEOUT_S)
        leader.kill()
        other.append("topics/t/0", b"one\n")
        assert_eq(b"one\n", line.result())
