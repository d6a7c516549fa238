#!/usr/bin/env python3
# flags: slow
# A queue whose coordinator has no replica meets a corrupt batch. Workers get the records before it
# and then an error, the coordinator asks again only after a pause, and no record counts as done.
import os

from corrupt import flip, unflip
from health import await_clear, await_problem
from openmetrics import read_metrics
from queues import Worker, ack, depth
from t import allow_log, assert_eq, assert_errno, wait_until
from three import Cluster

allow_log("ERROR")
with Cluster() as cluster:
    os.mkdir(cluster[1].path("groups/q"))
    cluster[1].append("groups/q/config", b"mode=queue\nauto.offset.reset=earliest\n"
                      b"max.poll.interval.ms=100\n")
    cluster[1].append("cluster/control", b"create t replication.factor=1\n")
    owner = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
    home = cluster[owner.number % 3 + 1]
    owner.append("cluster/control", b"reassign t 0 %d\n" % home.number)
    wait_until(lambda: owner.status("t")[0]["replicas"] == str(home.number))
    for i in range(4):
        home.append("topics/t/0.json", b'{"key":"k","value":"job-%d"}\n' % i)
    home.stop()
    assert_eq(1, flip(home.data, b"job-2"))
    home.start()
    home.wait_ready()

    with Worker("q", request="records=1", mount=owner.mnt) as worker:
        for i in range(2):
            ack("q", "accept", worker.take(f"job-{i}"), mount=owner.mnt)
        assert_errno("EIO", worker.read)
    assert b"cannot read t 0 at offset 2" in owner.read("errors")
    wait_until(lambda: read_metrics(owner.mnt)[0]['topicfs_reads_stalled{cause="corrupt"}'] == 1)
    await_problem("reads-stalled", f"brokers/{owner.number}", "corrupt: 1", owner.mnt)
    await_problem("queue-stalled", "groups/q", "topics/t/0", mount=owner.mnt)

    home.stop()
    assert_eq(1, unflip(home.data, b"job-2"))
    home.start()
    home.wait_ready()
    wait_until(lambda: depth("q", owner.mnt) == {"available": 2})
    wait_until(lambda: read_metrics(owner.mnt)[0].get(
        'topicfs_queue_stalled{group="q",topic="t",partition="0"}') == 0)
    await_clear("queue-stalled", mount=owner.mnt)
    with Worker("q", request="records=2", mount=owner.mnt) as worker:
        assert_eq(["job-2", "job-3"], [record["value"] for record in worker.read()])
    await_clear("reads-stalled", mount=owner.mnt)
