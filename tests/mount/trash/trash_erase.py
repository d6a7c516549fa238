#!/usr/bin/env python3
# flags: slow timeout=240
# A purge erases a topic's records from every file of a single broker and of a cluster. The other
# records and producers survive a kill.
import os

from clients import Kafka  # noqa: F401 (it puts the client libraries on the path)
from kafka_wire import Connection, Transactional, settled
from sites import Node, Site
from t import allow_log, assert_eq, run, wait_until
from trash import KEEPS, control

WRITES = """set -e
echo secret-synced | dd of=topics/t/0 oflag=append conv=notrunc,fsync status=none
echo kept | dd of=topics/other/0 oflag=append conv=notrunc,fsync status=none
printf secret-incomplete > topics/t/producers/p
printf incomplete > topics/other/producers/p
mkdir groups/q transactions/x
echo mode=queue > groups/q/config
exec 4< groups/q/topics/t; read -r _ <&4
echo 'release t 0 0 delay.ms=10m reason=secret-reason' > groups/q/ack
exec 4<&- 3<> transactions/x/control
echo begin >&3
echo secret-intent >> transactions/x/topics/t/0
echo together >> transactions/x/topics/other/0
echo commit >&3"""


def leftovers(site: Site | list[Node]) -> bytes:
    return run("grep", "-rsaoE", "-m1", "secret-[a-z]+", *(node.data for node in site),
               status=None, cwd="/")[1]


def check(site: Site) -> None:
    node = site[1]
    site.create("t")
    site.create("other")
    run("bash", "-c", WRITES, cwd=node.mnt)
    transaction = Transactional(Connection(site.ports[1]), b"k")
    assert_eq(0, settled(transaction.begin))
    assert_eq(0, settled(lambda: transaction.produce(0, b"secret-staged")))
    assert_eq(0, settled(lambda: transaction.produce(1, b"secret-large" + b"." * 300000)))
    assert_eq(0, settled(transaction.commit))
    wait_until(lambda: b"secret-large" in node.read("topics/t/0"), 60)
    if len(site.nodes) > 1:
        # The producer's old record stays in __transaction_state, which no coordinator owns.
        control("spread", node.mnt)
        wait_until(lambda: all(b"/__topicfs_producers" in leftovers([each]) for each in site), 60,
                   "the import")
    assert b"/__" in leftovers(site)
    os.rmdir(node.path("topics/t"))
    control("purge all", node.mnt)
    try:
        wait_until(lambda: not leftovers(site), 100, "the erasure")
    finally:
        print(leftovers(site).decode())
    node.restart(kills=True)
    run("echo ' line' >> topics/other/producers/p", cwd=node.mnt)
    wait_until(lambda: node.read("topics/other/0") == b"kept\ntogether\nincomplete line\n", 60)


allow_log("deleted")
for name, cnt in ("a", 1), ("b", 3):
    with Site(name, cnt, *KEEPS, "--set", "journal.bytes=1048576") as brokers:
        check(brokers)
