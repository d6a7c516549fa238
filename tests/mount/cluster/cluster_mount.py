#!/usr/bin/env python3
# flags: slow timeout=120
# A client-only mount serves the whole namespace, whichever broker crashes.
import threading

from three import *

LINES = 400

expect_log("ERROR cluster: a broker rejected the connection: "
           "another mount with the same name is already connected")

with Cluster() as cluster, Mount("web", [cluster[1].port, cluster[2].port]) as web:
    os.mkdir(web.path("topics/t"))
    for node in cluster:
        node.append("topics/t/0", b"from %d\n" % node.number)
        assert_eq(b"from %d\n" % node.number, web.read("topics/t/0").splitlines(True)[-1])
    web.append("topics/t/0", b"from the mount\n")
    for node in cluster:
        assert_eq(web.read("topics/t/0"), node.read("topics/t/0"))
    put_to = web.path("topics/t/config")
    with opened(put_to, os.O_WRONLY) as config:
        os.write(config, b"num.partitions=2")
    assert_eq(["0", "1"], sorted(n for n in os.listdir(cluster[3].path("topics/t")) if n.isdigit()))
    assert_eq(3, len(web.read("cluster/brokers").splitlines()), "it is no broker")
    web.make_group("g")
    with opened(web.path("groups/g/topics/t"), os.O_RDONLY) as stream:
        assert_eq(b"from 1\n", os.read(stream, 1000)[:7])
        assert_eq("Stable", json.loads(cluster[3].read("groups/g/state"))["state"])

    # Two mounts with the same name would displace each other.
    with Mount("first", [cluster[1].port], "--name", "twin"):
        second = Mount("second", [cluster[1].port], "--name", "twin")
        second.start()
        assert_eq(1, second.process.wait(30))
        assert "another mount with the same name is already connected" in second.said(), \
            second.said()

    # Each broker in turn crashes and returns, while one program writes and another follows.
    def write_all():
        for n in range(LINES):
            web.append("topics/t/1", b"line %d\n" % n)
            written.append(n)

    written = []
    writer = threading.Thread(target=write_all)
    writer.start()
    given, want = b"", b"".join(b"line %d\n" % n for n in range(LINES))
    victims = list(cluster)
    dead = None
    with opened(web.path("topics/t/1@earliest"), os.O_RDONLY) as stream:
        while len(given) < len(want):
            given += os.read(stream, 1 << 16)
            if len(written) * 4 < LINES * (4 - len(victims)) or not victims:
                continue
            if dead:
                dead.start()
                dead.wait_ready()
                cluster.wait_in_sync("t")
            dead = victims.pop()
            dead.kill()
    writer.join()
    dead.start()
    dead.wait_ready()
    assert_eq(want, given)
    assert_eq(want, web.read("topics/t/1"))
    os.rmdir(web.path("topics/t"))
    assert_eq(False, os.path.exists(cluster[1].path("topics/t")))

    # A broker that was removed while it was down learns that from the other brokers.
    dead = cluster[3]
    dead.kill()
    with opened(web.path("cluster/control"), os.O_WRONLY) as control:
        wait_until(lambda: "id=3 address" in web.read("cluster/brokers").decode()
                   and "state=down" in web.read("cluster/brokers").decode(), 20, "it is down")
        os.write(control, b"remove 3")
    dead.start()
    wait_until(lambda: "was removed from the cluster: to add it again" in dead.said(), 20)
    pause(1)
    dead.stop()
    for node in cluster:
        assert "only brokers may" not in node.said(), "a mount says what a broker does"
