"""Gives each broker of a cluster its own --config file, and reads cluster/settings."""
from three import CASE_DIR, Cluster, Node, wait_until


def write_file(node: Node, *lines: str) -> None:
    path = f"{CASE_DIR}/broker{node.number}.conf"
    with open(path, "w", encoding="utf-8") as f:
        f.write("".join(line + "\n" for line in lines))
    if path not in node.argv:
        node.argv += ["--config", path]


def setting(node: Node, name: str) -> str:
    """Returns the line of cluster/settings after the name."""
    lines = node.read("cluster/settings").decode().splitlines()
    return dict(line.split("=", 1) for line in lines)[name]


def await_setting(cluster: Cluster, name: str, expected: str) -> None:
    for node in cluster:
        wait_until(lambda node=node: setting(node, name) == expected, 30,
                   f"broker {node.number} has {name}={expected}")


def fill(cluster: Cluster, name: str, settings: str = "") -> None:
    """Creates a topic with several closed segments."""
    cluster[1].append("cluster/control", f"create {name} segment.bytes=1024 {settings}\n".encode())
    cluster.wait_in_sync(name)
    for _ in range(4):
        cluster[1].append(f"topics/{name}/0", b"x" * 900 + b"\n")
    cluster.converge(name)


def await_deletion(cluster: Cluster, name: str) -> None:
    for node in cluster:
        wait_until(lambda node=node: node.status(name)[0]["start"] != "0", 30,
                   f"broker {node.number} has applied the retention of {name}")


def check_kept(cluster: Cluster, name: str) -> None:
    """Every broker deletes the records of a younger topic, but none of this one."""
    fill(cluster, name + "-control", "retention.ms=1")
    await_deletion(cluster, name + "-control")
    for node in cluster:
        assert node.status(name)[0]["start"] == "0", f"broker {node.number} deleted records"
