#!/usr/bin/env python3
# A job that outlasts its lease can still be accepted, and `work --renew` keeps its leases.
from queues import *


def expired(name: str, cnt: int = 1) -> list[dict]:
    with Worker(name, request=f"records={cnt} lease.ms=1 holder=h") as w:
        jobs = w.read()
    wait_until(lambda: "leased" not in depth(name))
    return jobs


def check_accepted(name: str, *settings: str) -> None:
    make_queue(name, *settings)
    a, b, c = expired(name, 3)
    for verb in ("release", "renew", "reject"):
        assert_errno("ESTALE", ack, name, verb, b)
    # Share groups acknowledge by holder.
    assert_errno("ESTALE", put, name + "/ack", "accept t 0 1 holder=h\n")
    assert_errno("ESTALE", put, name + "/ack", f"accept t 0 0..4 lease={a['lease']}\n")
    for left, job in ((2, b), (2, b), (1, a), (0, c)):
        ack(name, "accept", job)
        assert_eq(left, sum(depth(name).values()))
    with Worker(name) as w:
        w.assert_idle()


def check_refused() -> None:
    make_queue("q")
    (first,), (second,) = expired("q"), expired("q")
    assert_errno("ESTALE", ack, "q", "accept", first)
    put("q/seek", "t earliest\n")
    assert_errno("ESTALE", ack, "q", "accept", second)
    with Worker("q", request="") as w:
        released = w.take("a")
    ack("q", "release", released)
    assert_errno("ESTALE", ack, "q", "accept", released)
    assert_eq({"available": 3}, depth("q"))


def check_dead_letter() -> None:
    make_queue("last", "max.deliveries=1")
    (dead,) = expired("last")
    with Worker("last", request="") as w:
        done = w.take("b")
    ack("last", "return", done)
    with Worker("last", request="") as w:
        done = w.take("b")
    wait_until(lambda: "dead_lettered" in depth("last"))
    for _ in range(2):
        assert_errno("ESTALE", ack, "last", "accept", dead)
        ack("last", "accept", done)
        broker.restart()
    put("last/seek", "t earliest\n")
    with Worker("last") as w:
        again = w.take("a")
        assert_errno("EINVAL", ack, "last", "return", again)
        for _ in range(2):
            ack("last", "accept", again)


def check_work(name: str, condition, *options: str, lease: str) -> None:
    """Runs one job, which ends when the condition holds for the queue's totals."""
    make_queue(name, "lease.ms=" + lease)
    fifo = f"{CASE_DIR}/{name}"
    os.mkfifo(fifo)
    with Child(run, TOPICFS, "work", "--mount", MNT, "--once", *options, name, "one", "--",
               "cat", fifo) as work:
        with opened(fifo, os.O_WRONLY) as job:
            wait_until(lambda: condition(state(name)["queue"]), 15, name)
            os.write(job, b"ran\n")
        assert_eq(b"ran\n", work.result())
    assert_eq({}, depth(name))


def run_manual_example() -> None:
    with open(os.environ["SOURCE"] + "/docs/guides/languages.md", encoding="utf-8") as page:
        code = re.search(r"## Long jobs.*?```python\n(.*?)```", page.read(), re.S)[1]
    make_topic("jobs")
    append("jobs/0", b"job\n")
    make_queue("workers", "max.deliveries=1")
    run(sys.executable, "-c", code, cwd=CASE_DIR)
    assert_eq((1, {}), (committed("workers", "jobs"), depth("workers")))


with Broker() as broker, Child(run_manual_example) as example:
    make_topic("t")
    append("t/0", b"a\nb\nc\n")
    check_accepted("ready")
    check_accepted("delayed", "redelivery.backoff.ms=1h")
    check_refused()
    make_topic("one")
    append("one/0", b"job\n")
    check_work("late", lambda queue: queue["leased"] == 0, lease="50ms")
    check_work("renewed", lambda queue: queue["lease_age_ms"] > 5000, "--renew", lease="4500ms")
    example.result(30)
    check_dead_letter()
