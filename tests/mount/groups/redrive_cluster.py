#!/usr/bin/env python3
# flags: slow timeout=120
# On three brokers, any mount starts a redrive and shows its status. The redrive continues after a
# reload and after the death of its coordinator, and sends each dead letter once.
from quotas import ANNA, BOB, as_user, prepare_users, set_quotas, write_to
from three import *

CNT = 4000


def start(node, uid):
    as_user(uid, write_to, node.path("topics/dead/redrive"), b"start\n")


def progress(node):
    try:
        status = json.loads(node.read("topics/dead/redrive"))
    except OSError as error:
        # The coordinator is moving.
        assert error.errno in (errno.EHOSTUNREACH, errno.ESTALE), error
        return None, None
    return status["state"], status.get("sent")


prepare_users()
with Cluster() as cluster, Mount("client", [node.port for node in cluster]) as client:
    for name in "jobs", "dead":
        cluster[1].append("cluster/control", f"create {name} num.partitions=3\n".encode())
        os.chmod(cluster[1].path("topics/" + name), 0o777)
    cluster[1].append("topics/dead/all.json", "".join(json.dumps(
        {"key": str(n), "value": str(n), "headers": {"dlq.topic": "jobs"}}) + "\n"
        for n in range(CNT)).encode())
    # The first step passes, and the next one waits for the quota.
    set_quotas(f"user={ANNA} producer_byte_rate=1", mount=cluster[1].mnt)
    cluster.converge("dead", mounts=(client,))
    start(client, ANNA)
    for node in (*cluster, client):
        wait_until(lambda node=node: progress(node)[1])
        assert_eq("running", progress(node)[0])
        assert_errno("EBUSY", start, node, BOB)

    coordinator = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
    other = next(node for node in cluster if node is not coordinator)
    coordinator.kill()
    wait_until(lambda: progress(other)[0] == "running", 30)
    coordinator.start()
    coordinator.wait_ready()
    other.reload()
    set_quotas(f"user={ANNA} producer_byte_rate=100000000", mount=other.mnt)
    wait_until(lambda: progress(other) == ("finished", CNT), 30)
    for node in (*cluster, client):
        start(node, BOB)
    cluster.converge("jobs")
    assert_eq(list(range(CNT)), sorted(map(int, other.read("topics/jobs/all").split())))

    # Other coordinators have the groups, and other brokers have the key and its dead letter.
    def succeeds(node, path, line):
        with contextlib.suppress(OSError):
            node.append(path, line)
            return True
        return False

    wait_until(lambda: succeeds(other, "cluster/control", b"spread\n"), 30)
    wait_until(lambda: len({p["leader"] for p in other.status("__consumer_offsets")}) == 3, 60)
    for n in range(4):
        name = f"t{n}"
        other.append("cluster/control",
                     f"create {name} key.index=true replication.factor=1\n".encode())
        for suffix in "", "-other":
            os.mkdir(other.path(f"groups/{name}{suffix}"))
        for offset, key in enumerate(("same", "changed", "erased")):
            other.append(f"topics/{name}/keys/{key}/all", key.encode() + b"\n")
            line = f"{name} 0 {offset}\n".encode()
            wait_until(lambda n=name, line=line: succeeds(other, f"groups/{n}/reject", line), 30)
        other.append(f"topics/{name}/keys/changed/all", b"newer\n")
        other.append(f"groups/{name}-other/commit", f"{name} 0 1\n".encode())
        cluster.converge(name, name + ".dlq", mounts=(client,))
        (client, *cluster)[n].append("cluster/control", f"erase {name} erased\n".encode())
        path = f"topics/{name}.dlq/redrive"
        assert_errno("EUSERS", other.append, path, b"start\n")
        os.rmdir(other.path(f"groups/{name}-other"))
        other.append(path, b"start\n")
        wait_until(lambda path=path: b'"finished"' in other.read(path))
        assert b'"total":2,"sent":1,"error":null,"outdated":1' in other.read(path)
    wait_until(lambda: b"erasing" not in other.read("cluster/partitions"), 60)
