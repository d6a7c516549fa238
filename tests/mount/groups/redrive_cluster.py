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
