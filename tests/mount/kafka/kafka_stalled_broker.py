#!/usr/bin/env python3
# flags: slow waits timeout=120
# The gateway of a stalled broker closes relayed, direct and new connections until the broker
# responds again. Clients keep waiting for a single broker, and for one that is slow to reload.
from clients import Kafka, answer_of
from kafka_wire import Connection, batch, error_at, fetch_body, pack, produce_body
from three import *

METADATA = (3, 1, pack("i", 0))


def metric(mount, name):
    with open(mount + "/metrics", encoding="ascii") as f:
        return int(re.search(rf"\ntopicfs_{re.escape(name)} (\d+)", f.read())[1])


def start_gateway(mount):
    kafka = stack.enter_context(Kafka(mount=mount, direct=True))
    wait_until(lambda: metric(mount, 'gateways{gateway="kafka"}'), 20, "the gateway reports")
    return kafka


def connect(kafka):
    via = Connection(kafka.port)
    via.ask(*METADATA)
    return via


@contextlib.contextmanager
def suspended(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        wait_until(lambda: is_stopped(pid))
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


with Broker() as single, Cluster() as cluster, contextlib.ExitStack() as stack:
    make_topic("t")
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    stalling = cluster[int(cluster[1].status("t")[0]["leader"])]
    reloading = cluster[stalling.number % 3 + 1]
    to_single, to_reloading = connect(start_gateway(MNT)), connect(start_gateway(reloading.mnt))
    gateway = start_gateway(stalling.mnt)
    idle, relayed, direct = (connect(gateway) for _ in range(3))
    wait_until(lambda: direct.produce(b"t", batch([b"x"])) == 0
               and metric(stalling.mnt, "kafka_direct_requests_total"), 30, "it is direct")

    # The suspended supervisor cannot start the next process.
    previous = reloading.pid
    with suspended(single.pid), suspended(reloading.process.pid):
        reload = subprocess.Popen([TOPICFS, "reload", reloading.mnt])
        wait_until(lambda: has_ended(previous), STOP_S)
        to_single.send(0, 3, produce_body(b"t", batch([b"x"])))
        to_reloading.send(1, 4, fetch_body(b"t", 0))
        with suspended(stalling.pid):
            for client in relayed, direct:
                client.send(0, 3, produce_body(b"t", batch([b"y"])))
            for client in idle, relayed, direct:
                assert_eq(None, answer_of(client.responses))
            assert_eq(None, answer_of(Connection(gateway.port).responses))

    assert_eq(0, error_at(to_single.receive(), -22))
    to_reloading.receive()
    assert_eq(0, reload.wait(READY_S))
    wait_until(lambda: gateway.ask(*METADATA), 30, "the gateway serves clients again")
    wait_until(lambda: b"the broker was not responding" in stalling.read("errors"), 30)
    expect_log("kafka: the broker has not responded for 7 s")
