#!/usr/bin/env python3
# flags: timeout=120
"""The members of a thin mount keep their names, partitions and leases on any other broker."""

import contextlib
import json
import os
import pathlib

from balancer import Balancer
from t import CASE_DIR, Child, assert_eq, assert_errno, sleep_in_mount, wait_until
from thin import Gateway, ThinMount
from three import Cluster


def prepare(name, config=b"", records=b"one\ntwo\nsix\n"):
    """Creates a topic and a group, and returns the path of the group's stream."""
    os.mkdir(local.path("topics/" + name))
    local.make_group(name)
    local.append(f"groups/{name}/config", config)
    cluster.wait_in_sync(name)
    local.append(f"topics/{name}/0", records)
    cluster.converge(name)
    return mount.path(f"groups/{name}/topics/{name}")


def state(group):
    return json.loads(local.read(f"groups/{group}/state"))


def members(group):
    """Maps each member's name to its broker."""
    return {member["member_id"]: member["broker"] for member in state(group)["members"]}


def move(*groups):
    """Cuts the connection, and waits until the mount has resumed its members by itself."""
    before = {group: (list(members(group)), state(group)["generation"]) for group in groups}
    balancer.cut()
    for group, (names, generation) in before.items():
        wanted = dict.fromkeys(names, balancer.turn + 1)
        wait_until(lambda group=group, wanted=wanted: members(group) == wanted, 30, group)
        assert_eq(generation, state(group)["generation"])


def check_same_byte():
    lines = os.open(prepare("lines"), os.O_RDONLY)
    queue = os.open(prepare("queue", b"mode=queue\nmax.deliveries=1\n") + "@commit=manual",
                    os.O_RDONLY)
    prepare("joined")
    join = os.open(mount.path("groups/joined/join"), os.O_RDWR)
    os.write(join, b"topics=joined\n")
    start = os.read(join, 9)
    assert_eq([b"on", b"on"], [os.read(lines, 2), os.read(queue, 2)])
    for _ in cluster:
        move("lines", "queue", "joined")
    # One of these reloads moves the coordinator, and one ends the connection.
    names = [list(members(group)) for group in ("lines", "queue", "joined")]
    for node in cluster:
        # Starting a program here would stop the balancer's threads while it flushes `join`.
        Child(node.reload).result(60)
    assert_eq(names, [list(members(group)) for group in ("lines", "queue", "joined")])
    assert_eq([b"e\n", b"e\n"], [os.read(lines, 2), os.read(queue, 2)])
    assert_eq([{"topic": "joined", "partitions": [0]}],
              json.loads(start + os.read(join, 9999))["assignment"])
    # Neither write names its member or its lease, and neither waits for the resumption itself.
    for path, text in (("queue/ack", b"accept queue 0 0\n"), ("lines/commit", b"lines 0 1\n")):
        balancer.cut()
        os.listdir(mount.path("topics"))
        mount.append("groups/" + path, text)
    assert_eq([b"two\n", b"two\n"], [os.read(lines, 4), os.read(queue, 4)])
    for fd in lines, queue, join:
        os.close(fd)
    wait_until(lambda: not (members("lines") or members("queue") or members("joined")))


def check_reader_of_inherited_stream():
    fd = os.open(prepare("inherited", b"mode=queue\n") + "@commit=manual", os.O_RDONLY)

    def work():
        assert_eq(b"one\n", os.read(fd, 99))
        has_read.touch()
        wait_until(lambda: list(members("inherited").values()) == [wanted], 30)
        mount.append("groups/inherited/ack", b"accept inherited 0 0\n")

    wanted, has_read = (balancer.turn + 1) % 3 + 1, pathlib.Path(CASE_DIR, "has-read")
    with Child(work) as child:
        wait_until(has_read.exists)
        move("inherited")
        child.result(30)
    os.close(fd)


def check_lost_response():
    fd = os.open(prepare("lost", b"mode=queue\n", b"") + ".json", os.O_RDONLY)
    with Child(os.read, fd, 9999) as reader:
        wait_until(lambda: sleep_in_mount(reader.pid))
        wait_until(lambda: "last_read" in state("lost")["members"][0])
        balancer.drops_responses = True
        local.append("topics/lost/0", b"job\n")
        wait_until(lambda: state("lost")["members"][0]["lease_count"] and balancer.dropped_len)
        move("lost")
        record = json.loads(reader.result(30))
    assert_eq(("job", 1), (record["value"], record["deliveries"]))
    os.close(fd)


def check_replaced_connection():
    """The previous connection stays open, and its read is still waiting."""
    paths = prepare("old", b"", b""), prepare("old-queue", b"mode=queue\n", b"")
    files = [os.open(path, os.O_RDONLY) for path in paths]
    readers = [Child(os.read, fd, 99) for fd in files]
    wait_until(lambda: all(sleep_in_mount(reader.pid) for reader in readers))
    balancer.abandons = True
    move("old", "old-queue")
    for name, reader in zip(("old", "old-queue"), readers, strict=True):
        local.append(f"topics/{name}/0", b"new\n")
        assert_eq(b"new\n", reader.result(30))
    balancer.abandons = False
    for connection in balancer.abandoned:
        connection.close()
    move("old", "old-queue")
    for fd in files:
        os.close(fd)


def check_timeout():
    config = b"session.timeout.ms=1000\nredelivery.backoff.ms=0\n"
    paths = prepare("late", config), prepare("late-queue", config + b"mode=queue\n")
    files = [os.open(path, os.O_RDONLY) for path in paths]
    assert_eq([b"on", b"on"], [os.read(fd, 2) for fd in files])
    balancer.go_down()
    wait_until(lambda: not members("late") and not members("late-queue"), 30)
    wait_until(lambda: not state("late-queue")["leases"])
    balancer.cut()
    # A second failover must not hide that the first one has lost the rest of the record.
    wait_until(lambda: members("late-queue"), 30)
    mount.read("groups/late-queue/config")
    balancer.cut()
    for fd in files:
        assert_errno("ESTALE", os.read, fd, 4)
        assert_eq(b"one\n", os.read(fd, 4))
        os.close(fd)


def check_release():
    path = prepare("left", b"mode=queue\nsession.timeout.ms=600000\n")
    fd = os.open(path, os.O_RDONLY)
    os.read(fd, 99)
    balancer.go_down()
    wait_until(lambda: state("left")["leases"], 30, "a lease without a stream")
    os.close(fd)
    balancer.cut()
    wait_until(lambda: not members("left"), 30, "a close during an outage")
    fd = os.open(path, os.O_RDONLY)
    os.read(fd, 99)
    mount.stop()
    wait_until(lambda: not members("left") and not state("left")["leases"], 30, "a stop")
    with contextlib.suppress(OSError):
        os.close(fd)


with Cluster("--set", "offsets.topic.num.partitions=3") as cluster, contextlib.ExitStack() as stack:
    local = cluster[1]
    balancer = stack.enter_context(
        Balancer(stack.enter_context(Gateway(data=node.data)) for node in cluster))
    with ThinMount("thin", balancer.url) as mount:
        check_same_byte()
        check_reader_of_inherited_stream()
        check_lost_response()
        check_replaced_connection()
        check_timeout()
        check_release()
