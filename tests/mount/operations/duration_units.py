#!/usr/bin/env python3
# Commands in control files, flags and HTTP requests take durations with units.
from queues import *
from web import *

with Broker(), Web("--idle-timeout", "5m") as web:
    make_topic("t", 1, "retention.ms=1h")
    append("t/0", b"a\nb\n")
    make_queue("q")
    with Worker("q", request="lease.ms=10m") as w:
        job = w.take()
    ack("q", "renew", job, "delay.ms=1h30m")
    for bad in ("25d", "0s", "5x", "-1s"):
        assert_errno("EINVAL", ack, "q", "renew", job, "delay.ms=" + bad)
    assert_errno("EINVAL", put, "q/receive", "topic=t records=1s\n")
    assert_errno("ERANGE", ack, "q", "release", job, "delay.ms=61m")
    ack("q", "release", job, "delay.ms=59m")

    request = {"topic": "t", "timeout": "5s", "lease_ms": "10m"}
    refused(400, web.post("consumer-groups/q/receive", request | {"timeout": "11m"}))
    refused(400, web.post("consumer-groups/q/receive", request | {"lease_ms": "soon"}))
    (job,) = web.post("consumer-groups/q/receive", request).json["messages"]
    release = {name: job[name] for name in ("topic", "partition", "offset", "lease")}
    release |= {"action": "release", "delay_ms": "30m"}
    assert_eq(204, web.post("consumer-groups/q/ack", {"acks": [release]}).status)
    assert_eq({"delayed": 2}, depth("q"))
    assert_eq(2, len(web.get("topics/t/messages?from=-1h&timeout=1s").json["messages"]))

    make_group("g")
    with opened(group("g/join"), os.O_RDWR) as fd:
        os.write(fd, b"topics=t session.timeout.ms=2m max.poll.interval.ms=1h\n")
        assert_eq(120000, state("g")["members"][0]["session_timeout"])

    os.mkdir(MNT + "/transactions/x")
    with opened(MNT + "/transactions/x/control", os.O_RDWR) as fd:
        assert_errno("EINVAL", os.write, fd, b"begin timeout.ms=0s\n")
        os.write(fd, b"begin timeout.ms=45s\n")
        assert_eq(45000, json.loads(read("../transactions/x/state"))["timeout"])

    run(TOPICFS, "top", "--interval", "1000ms", "--count", "1", MNT)
    # The host's disk may be nearly full.
    status, shown = run(TOPICFS, "health", "--print-ok", "--timeout", "1m", MNT, status=None)
    assert re.fullmatch(rb"ok: no problems\n|warning disk-used .*\n", shown), shown
    assert_eq(int(shown.startswith(b"warning")), status)
