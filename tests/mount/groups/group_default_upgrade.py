#!/usr/bin/env python3
# The default commit=shell starts when the upgrade from 0.4.0 is finalized. Earlier groups keep
# next-read, also in the trash and under a running consumer, and later ones never get it.
import pathlib

from three import *


def mode(name: str) -> str:
    return re.findall(r"^commit=(.*)$", node.read(f"groups/{name}/config").decode(), re.M)[0]


def create(name: str) -> None:
    os.mkdir(node.path("groups/" + name))


cluster = Cluster(nodes=(1,), listed=(1,))
node = cluster[1]
config = CASE_DIR + "/broker.conf"
pathlib.Path(config).touch()
node.argv[node.argv.index("--node"):] = "--config", config
node.install(release("47e0a9ce"))
node.start()
node.wait_ready()
os.mkdir(node.path("topics/t"))
node.append("topics/t/0", b"one\ntwo\nthree\n")
for each in "old", "manual", "deleted":
    create(each)
node.append("groups/manual/config", b"commit=manual\n")
node.append("groups/deleted/commit", b"t 0 1\n")
os.rmdir(node.path("groups/deleted"))
with opened(node.path("groups/old/topics/t"), os.O_RDONLY) as fd:
    assert_eq(b"one\n", os.read(fd, 4))
    pathlib.Path(config).write_text("upgrade.finalize=manual\n", encoding="ascii")
    node.install(TOPICFS)
    node.reload()
    create("unfinalized")
    assert_eq("next-read", mode("unfinalized"))
    assert_errno("ENOTSUP", node.append, "groups/unfinalized/config", b"commit=shell\n")
    assert_errno("ENOTSUP", node.append, "topics/t/redrive", b"start\n")
    assert_eq(b"two\n", os.read(fd, 4))
    node.append("cluster/control", b"finalize\n")
    node.append("topics/t/redrive", b"start\n")
    assert_eq(b"three\n", os.read(fd, 100))
create("new")
(entry,) = os.listdir(node.path("trash/groups"))
os.rename(node.path("trash/groups/" + entry), node.path("groups/deleted"))
for kills in True, False:
    assert_eq(["next-read", "next-read", "next-read", "manual", "shell"],
              [mode(name) for name in ("old", "unfinalized", "deleted", "manual", "new")])
    node.restart(kills)
node.append("groups/old/config", b"commit=\n")
assert_eq("shell", mode("old"))
node.stop()
