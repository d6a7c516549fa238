#!/usr/bin/env python3
# flags: slow
"""`health` and `state` name a consumer that hangs, crashes or is far behind, and no healthy one."""
import socket

from health import await_clear, await_problem, problems
from openmetrics import read_metrics
from t import *

INTERVAL = "max.poll.interval.ms=300"


def stream(name, topic_name="t"):
    return opened(group(f"{name}/topics/{topic_name}"), os.O_RDONLY)


def drain(name, topic_name="t"):
    run("cat", group(f"{name}/topics/{topic_name}@until=end"))


def keep_up():
    with stream("busy", "live") as fd:
        while True:
            append("live/0", b"a\nb\n")
            os.read(fd, 2)
            pause(0.02)


def age_ms(name):
    return get(name + "/lag").splitlines()[1].split()[6]


def hangs():
    make_group("hung", INTERVAL)
    with stream("hung") as fd:
        os.read(fd, 4)
        os.read(fd, 4)
        host = socket.gethostname()
        await_problem("group-stuck", "groups/hung",
                      rf"^member m-1 \(.*, pid {os.getpid()} on {host}\) has not read for \d+s, "
                      r"and 2 records wait, starting with topics/t/0@1;")
        shown = state("hung")
        (member,) = shown["members"]
        assert_eq(("Stable", "group-stuck"), (shown["state"], shown["problems"][0]["name"]))
        assert_eq((os.getpid(), host, "localhost"),
                  (member["pid"], member["host"], member["client_host"]))
        assert member["broker"] and member["last_read"] and member["last_commit"], member
        # The age is that of the first uncommitted record.
        wait_until(lambda: age_ms("hung") != "-", what="the age is known")
        assert 3600000 <= int(age_ms("hung")) < 7200000
        if "TOPICFS_BINARY" not in os.environ:
            seconds = read_metrics(MNT)[0]['topicfs_group_lag_seconds{group="hung",topic="t"}']
            assert 3600 <= seconds < 7200
    # Kafka's timeouts remove a hung member, which does not end the problem.
    await_problem("group-stuck", "groups/hung", r"^member m-1 .* has left, .* topics/t/0@1;")
    drain("hung")
    await_clear("group-stuck", "groups/hung")
    assert_eq("0", age_ms("hung"))


def crashes():
    make_group("loop")
    for _ in range(3):
        assert "problems" not in state("loop")
        run("head", "-n", "1", group("loop/topics/t"))
    await_problem("group-crash-loop", "groups/loop",
                  r"^3 members .* topics/t/0@0, most recently member m-3 \(head, pid \d+")
    assert_eq("Empty", state("loop")["state"])
    put("loop/seek", "t 0 1\n")
    await_clear("group-crash-loop", "groups/loop")


def falls_behind():
    make_topic("large")
    make_group("cron")
    make_group("behind", INTERVAL)
    append("large/0", b"first\n")
    drain("cron", "large")
    ended = time.time()
    wait_until(lambda: not state("cron")["members"] and time.time() > ended + 0.1)
    # Set only now, because a consumer that stays for a whole interval counts as a service.
    put("cron/config", INTERVAL + "\n")
    append("large/0", b"x\n" * 100001)
    run("head", "-n", "1", group("behind/topics/large"))
    await_problem("group-lag", "groups/behind", r"^100,002 records wait, the oldest is \d+s old")
    assert "problems" not in state("cron")
    drain("behind", "large")
    await_clear("group-lag", "groups/behind")


with Broker():
    make_topic("t")
    make_topic("live")
    make_topic("quiet")
    now_ms = int(time.time()) * 1000
    append("t/0.json", b"".join(b'{"value":"old","timestamp":%d}\n' % (now_ms - hours * 3600000)
                                for hours in (2, 1, 0)))
    make_group("idle", INTERVAL)
    make_group("busy", "max.poll.interval.ms=2000")
    with Child(keep_up), stream("idle", "quiet"):
        crashes()
        hangs()
        falls_behind()
        assert_eq([], [p for p in problems() if p.object.startswith("groups/")])
