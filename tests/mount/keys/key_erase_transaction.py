#!/usr/bin/env python3
# flags: timeout=240
# A Kafka transaction is open during an erasure, and then times out. When `status` shows that the
# erasure is complete, no broker has its batches, in the coordinator's log or in the data log.
from kafka_wire import Connection, Transactional, settled
from sites import Site
from t import allow_log, assert_eq, run, wait_until

# The coordinator's log takes only the first 256 KiB of a transaction.
SMALL, LARGE = b"secret-small", b"secret-large" * 30000


def files_with(site: Site, text: str) -> list[bytes]:
    directories = [node.data for node in site]
    return run("grep", "-rsl", text, *directories, status=None, cwd="/")[1].splitlines()


def stage(site: Site, producer: Transactional) -> bool:
    """Returns False if the transaction has timed out too early, as it can under load."""
    requests = (producer.init, producer.begin, lambda: producer.produce(0, SMALL),
                lambda: producer.produce(1, LARGE))
    return (not any(map(settled, requests)) and
            all(files_with(site, text) for text in ("secret-small", "secret-large")))


def erase(site: Site) -> None:
    site.any.append("cluster/control", b"erase t ben\n")
    wait_until(lambda: "erasing" not in site.any.status("t")[0], 60, "the erasure")


def check(site: Site) -> None:
    site.create("t", 1, "key.index=true")
    producer = Transactional(Connection(site.ports[1]), b"x", timeout_ms=3000)
    wait_until(lambda: stage(site, producer), 60, "the staged batches")
    erase(site)
    assert_eq([], files_with(site, "secret-"))


allow_log("transaction.timeout.ms")
for name, size in ("a", 1), ("b", 3):
    with Site(name, size, "--set", "journal.bytes=1048576") as each:
        check(each)

# A single broker has a log for its groups, but none for transactions yet.
with Site("c", 1, "--set", "journal.bytes=1048576", gateways=False) as single:
    single.create("t", 1, "key.index=true")
    single.any.append("topics/t/keys/ben/all", b"secret-plain\n")
    single.any.make_group("g")
    single.any.append("groups/g/commit", b"t 0 1\n")
    erase(single)
    assert_eq([], files_with(single, "secret-"))
