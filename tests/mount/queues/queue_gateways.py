#!/usr/bin/env python3
"""Gateways on a mount serve queues through the broker's socket, or through its tunnel if they
cannot reach it. Either way, changes apply to the next request, and workers outlast the broker
process."""
import concurrent.futures

import files_wire
from clients import Kafka
from logins import set_logins
from quotas import *
from share_client import ACCEPT, Session, ShareClient
from web import Web, refused

TOPIC_DENIED, GROUP_DENIED, UNKNOWN_TOPIC_ID = 29, 30, 100


def post_receive(client):
    return client.post("consumer-groups/q/receive", {"topic": "jobs", "timeout": 60000})


def http_job():
    answer = post_receive(web)
    assert_eq(200, answer.status, f"{answer!r}")
    job, = answer.json["messages"]
    entry = {name: job[name] for name in ("topic", "partition", "offset", "lease")}
    assert_eq(204, web.post("consumer-groups/q/ack", {"acks": [entry]}).status)
    return job["value"].encode(), job["deliveries"]


def share_job():
    while not (jobs := session.fetch(1, MaxWaitMs=60000)):
        assert session.errors() in ({}, {0: 0}), session.errors()
    job, = jobs
    assert_eq({0: 0}, session.ack((0, job.offset, job.offset, ACCEPT)))
    return job.value, job.deliveries


def check_job(value):
    append("jobs/0", value + b"\n")
    assert_eq([(value, 1)] * 2, [http_job(), share_job()])


def tunnel_cnt(gateway):
    return sum(path.endswith("/cluster/socket") for path in open_paths(gateway.process.pid))


def check_permissions():
    os.chmod(topic("jobs"), 0o700)
    refused(403, post_receive(web))
    assert_eq(([], {0: TOPIC_DENIED}), (session.fetch(), session.errors()))
    os.chmod(topic("jobs"), 0o777)
    for name in "qs":
        os.chmod(group(name), 0o700)
    refused(403, post_receive(web))
    assert_eq(([], GROUP_DENIED), (session.fetch(), session.errors()))
    for name in "qs":
        os.chmod(group(name), 0o777)
    check_job(b"permitted")


def check_waiting_workers(replace_broker):
    """An HTTP request keeps `receive` open only while it waits."""
    def open_cnt():
        text = text_of(MNT + "/metrics")
        cnt = sum(map(int, re.findall(r"(?m)^topicfs_(?:files_open|kafka_fetches_waiting) (\d+)",
                                      text)))
        return cnt - tunnel_cnt(web) - tunnel_cnt(kafka)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(share_job), pool.submit(http_job)]
        wait_until(lambda: open_cnt() >= 3)
        old = broker.pid
        replace_broker()
        wait_until(lambda: has_ended(old))
        append("jobs/0", b"later\n")
        assert_eq([(b"later", 1)] * 2, [worker.result() for worker in workers])


prepare_users()
allow_log("the broker (was killed|exited)|signal 9")
with Broker() as broker:
    set_logins("open")
    for has_socket in (True, False):
        if not has_socket:
            os.rename(DATA + "/socket", DATA + "/hidden")
        make_topic("jobs")
        with Web("--tokens", TOKENS, token=str(ANNA)) as web, Kafka("--tokens", TOKENS) as kafka:
            make_group("q", "mode=queue")
            make_group("s", "mode=queue")
            client = ShareClient(kafka.port, str(ANNA), str(ANNA))
            session = Session(client, "s", "m", "jobs")
            check_job(b"first")
            assert_eq(not has_socket, tunnel_cnt(kafka) > 0)
            check_job(b"x" * 600000)
            check_permissions()

            put("s/config", "lease.ms=54321\n")
            assert_eq(([], 54321), (session.fetch(), session.response["LockMs"]))

            if has_socket:
                # A query may be repeated, so it must never append.
                with files_wire.Files(DATA + "/socket") as files:
                    assert_errno("EINVAL", lambda: files.ask(files_wire.PUT, "topics/jobs/0",
                                                             b"query\n", size=100))
            run(TOPICFS, "reload", MNT)
            check_job(b"reloaded")
            check_waiting_workers(lambda: run(TOPICFS, "reload", MNT))
            check_waiting_workers(lambda: os.kill(broker.pid, signal.SIGKILL))

            os.rmdir(topic("jobs"))
            refused(404, post_receive(web))
            make_topic("jobs")
            append("jobs/0", b"new\n")
            assert_eq(([], {0: UNKNOWN_TOPIC_ID}), (session.fetch(), session.errors()))
            assert_eq((b"new", 1), http_job())

            os.rmdir(group("q"))
            refused(404, post_receive(web))
            make_group("q", "mode=queue")
            assert_eq((b"new", 1), http_job())
        for path in (group("q"), group("s"), topic("jobs")):
            wait_until(lambda p=path: not subprocess.run(["rmdir", p], check=False).returncode)
