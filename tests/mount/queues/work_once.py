#!/usr/bin/env python3
# flags: follower
"""With --once, work and pipe exit with 0 only if the records of their start are finished. A worker
that is stopped together with its job loses no delivery. All of it holds for a thin client too."""
from queues import *
from thin import *

GATE = CASE_DIR + "/gate"
BLOCK = ("sh", "-c", 'echo $$ >"$0.pid"; read -r _ <"$0"; cat', GATE)


def start(subcommand, *argv):
    return subprocess.Popen([TOPICFS, subcommand, *where, *argv], stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True)


def finish(process, status=0):
    out, said = process.communicate(timeout=20)
    assert_eq(status, process.returncode, said)
    return out, said


def once(name, script, *options, status=0):
    return finish(start("work", "--once", *options, name, name, "--", "sh", "-c", script), status)


def start_blocked(subcommand, *argv):
    """Returns the process, and the ID of its command."""
    with open(GATE + ".pid", "w+", encoding="ascii") as pid:
        process = start(subcommand, *argv, "--", *BLOCK)
        wait_until(lambda: os.path.getsize(pid.name))
        return process, int(pid.read())


def prepare(name, cnt, *settings):
    make_topic(name)
    make_group(name, "redelivery.backoff.ms=0", *settings)
    append(name + "/0", b"".join(b"%d\n" % i for i in range(cnt)))


def others_have_records(name):
    for kind, subcommand, topics, setting, reason in (
            ("p", "pipe", 2, "commit=manual", "2 records of .* remain .*: 2 assigned to other"),
            ("g", "work", 1, "mode=group", "2 records of .* remain .*: 2 assigned to other"),
            ("q", "work", 1, "mode=queue", "1 record of .* remains .*: 1 leased to other")):
        prepare(name + kind, 2, setting)
        argv = ("--once", name + kind, *(name + kind, "out")[:topics])
        first, _ = start_blocked(subcommand, *argv)
        said = finish(start(subcommand, *argv, "--", "cat"), 75)[1]
        assert re.search(reason, said), said
        os.write(gate, b"\n\n" if kind == "g" else b"\n")
        finish(first)
        assert_eq(("", ""), finish(start(subcommand, *argv, "--", "cat")))


def unlimited_retries(name):
    """Each job runs once, also if there are too few leases to keep the failed ones."""
    for suffix, setting in ("", "order=none"), ("-few", "max.leases=1"):
        prepare(name + suffix, 4, "mode=queue", setting)
        out, said = once(name + suffix, 'v=$(cat); printf $v; [ $v -gt 1 ]', status=75)
        assert out == "0123" and "2 records" in said and "2 waiting for a retry" in said, said
    assert_eq("22", once(name, "printf $TOPICFS_JOB_DELIVERIES")[0])


def limited_retries(name):
    prepare(name, 2, "mode=queue", "max.deliveries=2", "redelivery.backoff.ms=100")
    once(name, "false")
    assert_eq(b"0\n1\n", read(name + ".dlq/all"))


def later_jobs(name):
    prepare(name, 2, "mode=queue")
    append(name + "/after/1h", b"delayed\n")
    assert_eq(("01", ""), once(name, f"cat; echo new >>'{topic(name)}/0'"))
    assert_eq({"available": 2, "delayed": 1}, depth(name))


def stopped_with_its_job(name):
    for kind, options in ("queue", ()), ("group", ()), ("queue", ("--batch", "5")):
        own = name + kind + str(len(options))
        prepare(own, 1, "mode=" + kind, "max.deliveries=1")
        for order in 1, -1:
            worker, job = start_blocked("work", *options, own, own)
            for pid in (worker.pid, job)[::order]:
                os.kill(pid, signal.SIGTERM)
            finish(worker)
        assert_eq("0", once(own, "cat")[0])
        assert not os.path.exists(topic(own + ".dlq"))


def late_accept(name):
    prepare(name, 1, "mode=queue", "max.deliveries=1", "lease.ms=50")
    worker, _ = start_blocked("work", "--once", name, name)
    wait_until(lambda: depth(name) == {"dead_lettered": 1})
    os.write(gate, b"\n")
    said = finish(worker)[1]
    assert re.search("(?s)has become a dead letter.*--renew", said), said
    assert "run again" not in said and "line 1" not in said, said


def new_group(name):
    make_topic(name)
    append_json(name + "/0", {"value": ""}, {"key": "k", "value": None})
    assert_eq("no\n1\n", once(name, "echo ${TOPICFS_JOB_TOMBSTONE-no}")[0])


def batches(name):
    no_bad = "awk '/^(7|31)$/ { exit 1 } { all = all $0 \" \" } END { if (!/^(7|31)$/) print all }'"
    good = [str(i) for i in range(50) if i not in (7, 31)]
    for kind, settings, options in (("q", ("mode=queue", "max.deliveries=1"), ()),
                                    ("g", (), ("--dead-letters", "--attempts", "1"))):
        own = name + kind
        prepare(own, 50, *settings)
        assert "--allow-unread" in once(own, "read -r _", "--batch", "20", status=1)[1]
        assert_eq(good, once(own, no_bad, "--batch", "20", *options)[0].split())
        assert_eq(b"7\n31\n", read(own + ".dlq/all"))
        append(own + "/0", b"x\n" * 45)
        assert_eq("20\n20\n5\n", once(own, "wc -l", "--batch", "20")[0])
        append_json(own + "/0", {"key": "k", "value": None})
        assert "--format json" in once(own, "cat", "--batch", "20", status=1)[1]
        assert_eq("k", json.loads(once(own, "cat", "--batch", "9", "--format", "json")[0])["key"])
    assert "need --batch" in once(own, "cat", "--dead-letters", status=2)[1]


os.mkfifo(GATE)
with Broker(), Gateway() as gateway, opened(GATE, os.O_RDWR) as gate:
    make_topic("out")
    for prefix, where in ("local", ("--mount", MNT)), ("thin", client_options(gateway.url)):
        for test in (others_have_records, unlimited_retries, limited_retries, later_jobs,
                     stopped_with_its_job, late_accept, new_group, batches):
            test(f"{prefix}-{test.__name__}")
