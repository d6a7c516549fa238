#!/usr/bin/env python3
# flags: timeout=120
# A producer's long incomplete line is stored about once, however many writes it takes. It survives
# crashes, a failover and the spreading of the coordinators, and backups leave it out.
import glob

from three import *

VALUE = b"".join(b"%07d," % n for n in range(50000))
SOURCES = {"a": VALUE + b"\n", "b.json": b'{"value":"%s"}\n' % VALUE}
STORE = CASE_DIR + "/store"


def ship(mount, start, end, step=4000):
    for name, source in SOURCES.items():
        with opened(f"{mount}/topics/t/producers/{name}", os.O_WRONLY) as fd:
            assert_eq(start, os.fstat(fd).st_size)
            for pos in range(start, min(end, len(source)), step):
                piece = source[pos:min(pos + step, end)]
                assert_eq(len(piece), os.pwrite(fd, piece, pos))


def live_key_cnt():
    newest = {str((r.get("key"), r.get("key_base64"))): r
              for r in records("__transaction_state/0.json")}
    return sum(bool(r.get("value") or r.get("value_base64")) for r in newest.values())


os.mkdir(STORE)
with Broker("--set", f"remote.storage.url=file://{STORE}") as broker:
    make_topic("t", 1, "remote.storage.enable=true")
    ship(MNT, 0, 300000)
    assert os.stat(topic("__transaction_state/0")).st_size < 4 * 300000
    broker.kill()
    broker.start()
    ship(MNT, 300000, 310000, step=300)
    broker.stop()
    assert max(map(os.path.getsize, glob.glob(glob.escape(STORE) + "/snapshots/*/*"))) < 4000
    broker.start()
    ship(MNT, 310000, 500000)
    broker.stop()
    broker.start()
    assert_eq(2 * SOURCES["a"], read("t/0"))
    assert_eq(len(SOURCES), live_key_cnt())

with Cluster() as cluster:
    cluster[1].append("cluster/control", b"create t num.partitions=1\n")
    cluster.wait_in_sync("t")
    ship(cluster[1].mnt, 0, 100000)
    cluster.wait_in_sync("__transaction_state")
    cluster.converge("__transaction_state")
    assert os.stat(cluster[1].path("topics/__transaction_state/0")).st_size < 6 * 100000
    leader = cluster[int(cluster[1].status("__transaction_state")[0]["leader"])]
    other = cluster[leader.number % 3 + 1]
    leader.kill()
    ship(other.mnt, 100000, 200000)
    leader.start()
    leader.wait_ready()
    other.append("cluster/control", b"spread\n")
    wait_until(lambda: os.path.exists(other.path("topics/__topicfs_producers")), 30)
    ship(other.mnt, 200000, 500000)
    cluster.converge("t")
    assert_eq(2 * SOURCES["a"], other.read("topics/t/0"))
