#!/usr/bin/env python3
# flags: slow timeout=600
# A tiered topic on MinIO and SeaweedFS loses and skips nothing through failed requests, an outage
# and a leader that is paused during an upload. A recreated topic has none of the old records.
from buckets import *

TIERED = (b"segment.bytes=4096\nremote.storage.enable=true\nlocal.retention.ms=1\n"
          b"retention.ms=-1\nremote.upload.interval.ms=100\n")
WAIT_S = 40


def create(node):
    os.mkdir(node.path("topics/t"))
    node.append("topics/t/config", TIERED)


def write(node, word):
    lines = [f"{word} {i:0200}\n".encode() for i in range(60)]
    for line in lines:
        node.append("topics/t/0", line)
    return b"".join(lines)


def has_locally(node, word):
    for name in os.listdir(f"{node.data}/t-0"):
        with contextlib.suppress(FileNotFoundError), open(f"{node.data}/t-0/{name}", "rb") as f:
            if name.endswith(".data") and f"{word} {0:0200}\n".encode() in f.read():
                return True
    return False


def is_reachable(node):
    try:
        return node.read("topics/t/0")
    except OSError as e:
        assert_eq(errno.EHOSTUNREACH, e.errno)
        return False


def check_evicted(nodes, word, wanted):
    wait_until(lambda: not any(has_locally(n, word) for n in nodes), WAIT_S, f"{word} is evicted")
    for node in nodes:
        assert_eq(wanted, node.read("topics/t/0"), f"broker {node.number}")


def check(cluster, proxy, client):
    nodes = [cluster[n] for n in NODES]
    for method in "GET", "PUT":
        proxy.inject(method, "503", "500", "lose", "truncate")
    create(nodes[0])
    wanted = write(nodes[0], "first")
    cluster.converge("t")
    check_evicted(nodes, "first", wanted)

    proxy.is_down = True
    wanted += write(nodes[0], "outage")
    cluster.converge("t")
    nodes[1].stop()
    nodes[1].start()
    nodes[1].wait_ready()
    # Until then it reads through the leader, which has the objects in its cache.
    cluster.wait_in_sync("t")
    assert_errno("EHOSTUNREACH", nodes[1].read, "topics/t/0")
    assert all(has_locally(node, "outage") for node in nodes)
    proxy.is_down = False
    # A broker repeats a failure for a moment before it asks the store again.
    wait_until(lambda: is_reachable(nodes[1]), WAIT_S)
    check_evicted(nodes, "outage", wanted)

    cluster.converge("t")
    leader = cluster[int(nodes[0].status("t")[0]["leader"])]
    others = [node for node in nodes if node != leader]
    proxy.inject("PUT", "hold", path="data.zst")
    wanted += write(leader, "paused")
    wait_until(lambda: proxy.held, WAIT_S)
    os.kill(leader.pid, signal.SIGSTOP)
    try:
        wait_until(lambda: others[0].status("t")[0]["leader"] in [str(n.number) for n in others],
                   WAIT_S)
        wanted += write(others[0], "successor")
        check_evicted(others[:1], "successor", wanted)
        proxy.release()
        wait_until(lambda: proxy.finished)
    finally:
        os.kill(leader.pid, signal.SIGCONT)
    cluster.converge("t")
    check_evicted(nodes, "successor", wanted)

    old = set(client.keys())
    os.rmdir(nodes[0].path("topics/t"))
    nodes[0].append("cluster/control", b"purge all\n")
    create(nodes[0])
    wanted = write(nodes[0], "recreated")
    cluster.converge("t")
    check_evicted(nodes, "recreated", wanted)
    wait_until(lambda: not [k for k in client.keys() if k in old and "/topics/t/" in k], WAIT_S,
               "the sweep deletes the old topic's objects")


allow_log("object store|bucket")
for name in "minio", "seaweedfs":
    with real_server(name) as port, Proxy(port) as faulty, \
            Client(*s3_settings(f"http://127.0.0.1:{port}")) as direct, \
            Cluster(*as_options(*s3_settings(faulty.endpoint), "request.timeout.ms=3000",
                                "broker.session.timeout.ms=1000",
                                "remote.snapshot.interval.ms=100", "remote.snapshot.retention.ms=0",
                                "log.retention.check.interval.ms=100")) as brokers:
        check(brokers, faulty, direct)
    for number in NODES:
        brokers[number].wipe()
