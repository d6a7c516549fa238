#!/usr/bin/env python3
# flags: slow
"""`health` names hung jobs, poison jobs and crashing workers, and a dead letter says why."""
from health import await_clear, await_problem
from queues import *

FAIL = r"yes é | head -n 9000 >&2; printf 'mailbox\tis full\n\377\0\033[m\n' >&2; exit 77"


def reasons(name):
    wait_until(lambda: depth(name).get("dead_lettered"), what="a dead letter")
    return [r["headers"]["dlq.reason"] for r in records(name + ".dlq/all.json")]


def hung_jobs():
    for name in ("stream", "take", "unread"):
        make_queue(name, "max.poll.interval.ms=300")
    with Worker("stream") as worker, Worker("unread") as idle:
        job = worker.take()
        taken = json.loads(get("take/topics/t@take=1,lease=1h"))
        await_problem("queue-job-hung", "groups/stream",
                      rf"^member m-1 \(.*pid {os.getpid()} .* topics/t/0@0 .* lease={job['lease']}")
        await_problem("queue-job-hung", "groups/take", rf"^pid {os.getpid()} .*{taken['lease']}")
        await_problem("group-stuck", "groups/unread", "has not read")
        for leases in (state("stream")["members"][0]["leases"], state("take")["leases"]):
            assert leases[0]["age_ms"] >= 300, leases
        assert state("take")["queue"]["lease_age_ms"] >= 300
        ack("stream", "accept", job)
        ack("take", "accept", taken)
        ack("unread", "accept", idle.take())
        assert state("stream")["members"][0]["last_commit"]
        await_clear("queue-job-hung")
        await_clear("group-stuck")


def crash_loop():
    make_queue("loop")
    for _ in range(3):
        run("head", "-n", "1", group("loop/topics/t"))
    await_problem("group-crash-loop", "groups/loop", r"^3 workers .*\(head, pid")
    run("cat", group("loop/topics/t@until=end"))
    await_clear("group-crash-loop")


def poison_job():
    make_queue("poison")
    make_queue("postponed")
    with Worker("poison") as worker, Worker("postponed") as patient:
        for attempt in range(3):
            ack("poison", "release", worker.take(), f"reason=attempt {attempt}")
            ack("postponed", "release", patient.take(), "delay.ms=1")
    await_problem("queue-poison-job", "groups/poison", "t/0@0 has failed 3 times;")
    assert "attempt" not in get("poison/state"), "a reason can quote the record"
    assert "problems" not in state("postponed")
    broker.restart()
    with Worker("poison"):
        put("poison/config", "max.deliveries=3\n")
        assert_eq(["attempt 2"], reasons("poison"))
    await_clear("queue-poison-job")


def commands_explain():
    make_queue("work", "max.deliveries=1")
    make_topic("out")
    for name, command in (("work", ["work", "--once", "work", "t"]),
                          ("pipe", ["pipe", "--once", "--dead-letters", "--attempts", "1",
                                    "pipe", "t", "out"])):
        said = subprocess.run([TOPICFS, command[0], "--mount", MNT, *command[1:], "--", "sh", "-c",
                               FAIL], capture_output=True, timeout=20, check=True).stderr
        assert said.startswith("é\n".encode() * 9000 + b"mailbox\tis full\n\xff\0\x1b[m\n"), said
        wait_until(lambda n=name: os.path.exists(topic(n + ".dlq")) and read(n + ".dlq/0"))
        (letter,) = records(name + ".dlq/all.json")
        assert re.fullmatch(r"exit status 77: ( ?é)+ mailbox is full \\xff\\x00\\x1b\[m",
                            letter["headers"]["dlq.reason"]), letter


def background_process():
    """A process that a job leaves behind can write to stderr after `work` has exited."""
    make_queue("background")
    os.mkfifo("go")
    with subprocess.Popen([TOPICFS, "work", "--mount", MNT, "--once", "background", "t", "--", "sh",
                           "-c", "(read -r x <go; echo late >&2) &"],
                          stderr=subprocess.PIPE) as work:
        assert_eq(0, work.wait(20))
        run("echo >go", cwd=CASE_DIR)
        assert_eq(b"late\n", work.stderr.read())


with Broker() as broker:
    make_topic("t")
    append("t/0", b"job\n")
    hung_jobs()
    crash_loop()
    poison_job()
    commands_explain()
    background_process()
