#!/usr/bin/env python3
# flags: follower
"""topicfs work processes each partition of a group in order, and commits after each success."""
from thin import *

DID, GATE = CASE_DIR + "/did", CASE_DIR + "/gate"
LOG_IT = 'v=$(cat); echo "$v" >>"$0"; '
WAIT = 'read -r _ <"$1"'


def did():
    with open(DID, encoding="utf-8") as file:
        return file.read().split()


@contextlib.contextmanager
def working(name, script, *options, where=("--mount", MNT)):
    with open(DID, "wb"):
        pass
    with subprocess.Popen([TOPICFS, "work", *where, *options, name, name, "--", "sh", "-c",
                           LOG_IT + script, DID, GATE], stderr=subprocess.PIPE, text=True) as p:
        try:
            yield p
        finally:
            p.kill()


def finish(process, status=0):
    errors = process.communicate(timeout=20)[1]
    assert_eq(status, process.returncode, errors)
    return errors


def prepare(name, values, *settings):
    make_topic(name)
    make_group(name, *settings)
    append(name + "/0", "".join(v + "\n" for v in values).encode())


def in_order(name, where):
    make_topic(name, 3)
    make_group(name, "commit=on-read")
    for p in range(3):
        append(f"{name}/{p}", b"".join(b"%d.%02d\n" % (p, i) for i in range(20)))
    with working(name, ":", "--once", "--jobs", "2", where=where) as process:
        assert_eq("", finish(process))
    for p in range(3):
        assert_eq([f"{p}.{i:02}" for i in range(20)], [v for v in did() if v[0] == str(p)])
        assert_eq(20, committed(name, name, p))


def failures(name, where):
    prepare(name, ["a", "bad", "c"])
    for wanted in ["a", "bad"], ["bad"]:
        with working(name, '[ $v != bad ]', where=where) as process:
            assert re.search(f"stopped at {name} 0 1.*max.deliveries", finish(process, 1))
        assert_eq((wanted, 1), (did(), committed(name, name)))
    put(name + "/config", "max.deliveries=2\nredelivery.backoff.ms=1\n")
    with working(name, '[ $v != bad ]', "--once", where=where) as process:
        finish(process)
    assert_eq((["bad", "bad", "c"], 3), (did(), committed(name, name)))
    assert_eq(b"bad\n", read(name + ".dlq/all"))


def signals():
    """SIGTERM commits the running job, and uses up no delivery of the next record."""
    prepare("stops", "abc", "max.deliveries=1")
    for offset, value in enumerate("ab"):
        with working("stops", WAIT) as process:
            wait_until(did)
            process.terminate()
            wait_until(lambda: "ShdPnd:\t" + "0" * 16 in run("cat", f"/proc/{process.pid}/status")
                       .decode(), what="the signal is handled")
            os.write(gate, b"\n")
            finish(process)
        assert_eq(([value], offset + 1), (did(), committed("stops", "stops")))
    assert not os.path.exists(topic("stops.dlq"))
    prepare("killed", "a")
    with working("killed", WAIT) as process:
        wait_until(did)
    wait_until(lambda: not shares("killed"))
    assert_eq(None, committed("killed", "killed"))


def slow_job():
    prepare("slow", "ab", "max.poll.interval.ms=100")
    with working("slow", "[ $v = b ] || " + WAIT, "--once") as process:
        wait_until(did)
        with opened(group("slow/join"), os.O_RDWR) as join:
            os.write(join, b"topics=slow member=other max.poll.interval.ms=60000\n")
            wait_until(lambda: list(shares("slow")) == ["other"], what="the member is expelled")
        os.write(gate, b"\n")
        finish(process)
    assert_eq((["a", "b"], 2), (did(), committed("slow", "slow")))


def recreated_during_a_job():
    prepare("again", ["old"])
    with working("again", "[ $v != old ] || " + WAIT):
        wait_until(did)
        os.rmdir(topic("again"))
        make_topic("again")
        append("again/0", b"x\ny\n")
        os.write(gate, b"\n")
        wait_until(lambda: committed("again", "again") == 2)
    assert_eq(["old", "x", "y"], did())


def deleted_records():
    prepare("lost", "abc")
    put("lost/commit", "lost 0 0\n")
    run("echo delete-records lost 0 2 >> ../cluster/control")
    with working("lost", ":", "--once") as process:
        assert "deleted unprocessed" in finish(process, 1)
    assert_eq(["c"], did())
    with working("lost", ":", "--renew") as process:
        assert "--renew needs a queue" in finish(process, 1)


os.mkfifo(GATE)
with Broker(), opened(GATE, os.O_RDWR) as gate:
    in_order("ordered", ("--mount", MNT))
    failures("failing", ("--mount", MNT))
    with Gateway() as gateway:
        in_order("ordered-url", client_options(gateway.url))
        failures("failing-url", client_options(gateway.url))
    signals()
    slow_job()
    recreated_during_a_job()
    deleted_records()
