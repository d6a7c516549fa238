#!/usr/bin/env python3
# flags: slow timeout=120
# Neither gateway reports a request as failed if it may have taken effect, and an abort never
# succeeds for a transaction that is committed.
import concurrent.futures
import glob
import os
import signal

from clients import LOST, TO_ABORT, Kafka, answer_of, short
from kafka_wire import (
    INVALID_STATE,
    TIMED_OUT,
    Connection,
    Transactional,
    array,
    batch,
    error_at,
    produce_body,
    settled,
)
from t import (
    Broker,
    allow_log,
    assert_eq,
    configure,
    make_group,
    make_topic,
    read,
    wait_until,
)
from three import NODES, Cluster
from web import Web, refused

LINES = {"Content-Type": "application/x-ndjson"}


def end_is_final(via: Connection) -> None:
    p = Transactional(via, b"final")
    assert_eq([0, 0, 0], [p.begin(), p.produce(0, b"kept"), p.commit()])
    assert_eq([INVALID_STATE, 0], [p.abort(), p.commit()])
    assert_eq([0, 0, 0], [p.begin(), p.produce(1, b"never"), p.abort()])
    assert_eq([TO_ABORT, 0], [p.commit_v4(), p.abort()])
    with Kafka() as other:
        assert_eq([0, 0], [p.begin(), p.produce(2, b"never")])
        p.via = Connection(other.port)
        assert_eq([0, 0], [p.abort(), p.abort()])
        p.via = via
        assert_eq(TO_ABORT, p.commit_v4())
    assert_eq(b"kept\n", read("t/0"))


def outcome_survives_a_crash(broker: Broker, gateway: Kafka) -> None:
    """The response to a commit or an abort is lost, and the producer asks again."""
    via = Connection(gateway.port)
    done, lost = Transactional(via, b"done"), Transactional(via, b"lost")
    assert_eq([0, 0, 0], [done.begin(), done.produce(0, b"done"), done.commit()])
    assert_eq([0, 0, 0], [lost.begin(), lost.produce(0, b"first"), lost.commit()])
    assert_eq([0, 0, 0], [lost.begin(), lost.produce(1, b"never"), lost.abort()])
    broker.kill()
    # Without a broker, DeleteGroups, DescribeGroups and ListGroups cannot report a missing group.
    for key, body in (42, array(short(b"g"))), (15, array(short(b"g"))), (16, b""):
        via = Connection(gateway.port)
        via.send(key, 0, body)
        assert_eq(None, answer_of(via.responses), f"request {key}")
    for start in (broker.start, broker.restart):
        start()
        done.via = lost.via = Connection(gateway.port)
        assert_eq([0, INVALID_STATE], [done.commit(), done.abort()])
        assert_eq([LOST, 0], [lost.commit(), lost.abort()])
    assert_eq(b"kept\ndone\nfirst\n", read("t/0"))


def http_states_the_outcome(web: Web) -> None:
    make_topic("h")
    configure("h", "max.message.bytes=2000")
    large = '{"value":"%s"}\n' % ("y" * 3000)
    problem = refused(413, web.ask("POST", "topics/h/messages", '{"value":"x"}\n' + large, LINES))
    assert_eq(("not_done", 0), (problem["outcome"], problem["stored"]))
    many = '{"value":"%s"}\n' % ("x" * 1000) * 1500
    problem = refused(413, web.ask("POST", "topics/h/messages", many + large, LINES))
    assert_eq(("partial", read("h/0").count(b"\n")), (problem["outcome"], problem["stored"]))


def mount_dies_during_the_call(cluster: Cluster) -> None:
    """A stopped follower holds a commit and two writes, and the gateways' broker is killed."""
    os.mkdir(cluster[1].path("transactions/a"))
    cluster.wait_in_sync("__consumer_offsets")
    owner = cluster[int(cluster[1].status("__consumer_offsets")[0]["leader"])]
    dying, slow = (cluster[n] for n in NODES if n != owner.number)
    for name in ("t", "plain", "web"):
        # The stopped broker must not be the leader, or it would store nothing.
        while True:
            os.mkdir(owner.path("topics/" + name))
            cluster.wait_in_sync(name)
            if name == "t" or int(owner.status(name)[0]["leader"]) != slow.number:
                break
            os.mkdir(owner.path(f"topics/filler{len(os.listdir(owner.path('topics')))}"))
            os.rmdir(owner.path("topics/" + name))
    with (
        Kafka(mount=dying.mnt) as first,
        Kafka(mount=owner.mnt) as second,
        Web(mount=dying.mnt) as web,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        p, plain = Transactional(Connection(first.port), b"a"), Connection(first.port)
        assert_eq([0, 0], [p.begin(), p.produce(0, b"paid")])
        # The HTTP gateway has its file open, so its next request is one write.
        assert_eq(0, plain.produce(b"plain", batch([b"0"])))
        assert_eq(201, web.post("topics/web/messages", {"value": "0"}).status)
        pid = slow.pid
        os.kill(pid, signal.SIGSTOP)
        try:
            p.send_end(True)
            plain.send(0, 3, produce_body(b"plain", batch([b"1"])))
            posted = pool.submit(web.post, "topics/web/messages", {"messages": [{"value": "1"}]})
            wait_until(lambda: b"committing" in owner.read("transactions/a/state"))
            wait_until(lambda: is_stored(cluster, "plain") and is_stored(cluster, "web"))
            dying.kill()
        finally:
            os.kill(pid, signal.SIGCONT)
        # A closed connection leaves the outcome open.
        assert_eq(None, answer_of(p.via.responses))
        assert_eq(TIMED_OUT, error_at(plain.receive(), -22))
        problem = refused(504, posted.result())
        assert_eq(("unknown", None), (problem["outcome"], problem.get("stored")))
        p.via = Connection(second.port)
        assert_eq([INVALID_STATE, 0], [settled(p.abort), settled(p.commit)])
    assert_eq(b"paid\n", owner.read("topics/t/0"))


def is_stored(cluster: Cluster, name: str) -> bool:
    """Whether any replica has the topic's second record."""
    files = (path for node in cluster for path in glob.glob(f"{node.data}/{name}[.-]*/*.data"))
    return any(os.path.getsize(path) > 2 for path in files)


allow_log(".")
with Broker() as single, Kafka() as kafka, Web() as gateway:
    make_topic("t")
    make_group("g")
    end_is_final(Connection(kafka.port))
    outcome_survives_a_crash(single, kafka)
    http_states_the_outcome(gateway)
with Cluster() as three:
    mount_dies_during_the_call(three)
