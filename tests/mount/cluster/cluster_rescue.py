#!/usr/bin/env python3
# flags: timeout=120
# If two of three brokers are permanently lost, `topicfs rescue` reports the data that the third
# has, and turns it into a new cluster. That broker first runs alone, then with the others. Their
# old data directories are rejected.
import hashlib

from three import *

OPTIONS = ("--set", "journal.bytes=1048576", "--set", "offsets.topic.num.partitions=1")


def rescue(*words: str, status: int) -> str:
    """Returns the command's stdout and stderr."""
    done = subprocess.run([TOPICFS, "rescue", one.data, *words], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, encoding="utf-8", check=False)
    assert_eq(status, done.returncode, done.stdout)
    return done.stdout


def digest() -> dict[str, str]:
    found = {}
    for directory, _, names in os.walk(one.data):
        for name in names:
            with open(f"{directory}/{name}", "rb") as f:
                found[f"{directory}/{name}"] = hashlib.sha256(f.read()).hexdigest()
    return found


def is_alone() -> None:
    """The broker runs without a cluster, and new records carry over into the next cluster."""
    with_listen, one.argv = one.argv, one.argv[:6]
    one.start()
    one.wait_ready()
    assert_eq(b"first\nsecond\n", one.read("topics/t/0"))
    assert_eq(b"", one.read(f"topics/pair/{lost}"))
    one.append("topics/t/0", b"alone\n")
    assert one.read("groups/g/offsets/t/0").startswith(b"1"), "what the group has committed"
    one.stop()
    one.argv = with_listen


cluster = Cluster(*OPTIONS)
one, two, three = cluster
with cluster:
    for line in (b"create t\n", b"create pair num.partitions=3 replication.factor=2\n",
                 b"add 4@127.0.0.1:1\n", b"remove 4\n"):
        with opened(one.path("cluster/control"), os.O_WRONLY) as control_fd:
            os.write(control_fd, line)
    lost, = [i for i, part in enumerate(one.status("pair")) if "1" not in part["replicas"]]
    cluster.wait_in_sync("t")
    one.append("topics/t/0", b"first\nsecond\n")
    two.append(f"topics/pair/{lost}", b"away\n")
    os.mkdir(one.path("groups/g"))
    one.append("groups/g/commit", b"t 0 1\n")

    web = Mount("web", [one.port])
    web.start()
    web.wait_ready()

    kill_together(two, three)
    one.stop()
    before = digest()
    said = rescue(status=1)
    assert_eq(before, digest(), "it only says")
    assert said.startswith(f"{one.data}: broker 1 in the cluster of brokers 1,2,3\n"), said
    wanted = rf"^pair-{lost}: all records are lost: its replicas were on (2,3|3,2)$"
    assert re.search(wanted, said, re.M), said
    assert_eq(1, said.count("lost:"), said)
    told, _ = said.split("Nothing was changed.")
    assert rescue("--yes", status=0).startswith(told)
    assert "does not belong to a cluster" in rescue(status=2)
    run(TOPICFS, "verify", one.data, cwd="/")

    is_alone()
    one.start()
    three.start()
    one.wait_ready()
    wait_until(lambda: "a different cluster: restart it" in web.said(), 20, "the mount is told")
    web.kill()
    wait_until(lambda: "belongs to another cluster" in three.said(), 20, "the old one is refused")
    three.kill()
    for node in (two, three):
        node.wipe()
        node.start()
    for node in (two, three):
        node.wait_ready()
    cluster.wait_in_sync("t")
    three.append("topics/t/0", b"together\n")
    for node in cluster:
        assert_eq(b"first\nsecond\nalone\ntogether\n", node.read("topics/t/0"))
        assert node.read("groups/g/offsets/t/0").startswith(b"1"), "what the group has committed"
