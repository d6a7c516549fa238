"""What fd1a0434.tar.xz (release 0.3.0) has in addition to the contents of release_fc7f0ee8.py: two
topics and a group in the trash, and a topic that was restored under another name."""
import os

from t import assert_eq, wait_until
from three import Cluster, Node

from lib import release_fc7f0ee8, releases


def keep_trash() -> None:
    releases.OPTIONS += ("--set", f"trash.retention.ms={releases.CENTURY_MS}")


def entries(node: Node, kind: str) -> list[str]:
    names = os.listdir(node.path("trash/" + kind))
    return [f"trash/{kind}/{name}" for name in sorted(names, key=lambda n: int(n.split("@")[1]))]


def fill(node: Node) -> dict:
    os.mkdir(node.path("groups/gone"))
    node.append("groups/gone/commit", b"packed 0 7\n")
    os.rmdir(node.path("groups/gone"))
    for life in range(4):
        os.mkdir(node.path("topics/again"))
        node.append("topics/again/0@0.json", b'{"key":"k","value":"life %d"}\n' % life)
        if life < 3:
            os.rmdir(node.path("topics/again"))
    os.rename(node.path(entries(node, "topics")[0]), node.path("topics/life0"))
    return {"trash": entries(node, "topics") + entries(node, "groups")}


def check(cluster: Cluster, shown: dict) -> None:
    release_fc7f0ee8.check(cluster, shown)
    node = cluster[1]
    assert_eq(shown["trash"], entries(node, "topics") + entries(node, "groups"))
    for entry, name in zip(shown["trash"], ("topics/life1", "topics/life2", "groups/back"),
                           strict=True):
        os.rename(node.path(entry), node.path(name))
    releases.wait_until_online(cluster)
    assert_eq(b"7", node.read("groups/back/offsets/packed/0").split()[0])
    wait_until(lambda: b"unfinalized" not in node.read("cluster/controller"), 30)
    for life, name in enumerate(("life0", "life1", "life2", "again")):
        assert_eq(b"life %d\n" % life, node.read(f"topics/{name}/0"))
        node.append(f"topics/{name}/config", b"key.index=true\n")
        assert_eq(b"life %d\n" % life, node.read(f"topics/{name}/keys/k/value"))
