#!/usr/bin/env python3
# flags: waits timeout=120
# Each broker of a cluster runs its own `topicfs kafka`. Clients see all brokers and the true
# leaders. The members of a group use one gateway, whichever they connected to first, and move to
# another when that gateway stops.
from three import *
from clients import *

import confluent_kafka

UNKNOWN_MEMBER_ID = 25


def consumer(kafka, group_id="g", **settings):
    c = confluent_kafka.Consumer({"bootstrap.servers": kafka.address, "group.id": group_id,
                                  "auto.offset.reset": "earliest",
                                  **(settings or {"session.timeout.ms": 10000})})
    c.subscribe(["t"])
    return c


def take(consumers, cnt):
    """Returns `cnt` more values, from any of the consumers."""
    deadline = time.monotonic() + 60
    got = []
    while len(got) < cnt:
        if time.monotonic() > deadline:
            fail(f"only {got} came")
        for c in consumers:
            message = c.poll(0.1)
            if message and not message.error():
                got.append(message.value())
    return sorted(got)


def share(consumers):
    """Returns the partitions of each consumer."""
    for c in consumers:
        c.poll(0.1)
    return [sorted(p.partition for p in c.assignment()) for c in consumers]


def state_of(node, name):
    return json.loads(node.read(f"groups/{name}/state"))


def holder(node):
    """Returns the gateway that holds the group."""
    return state_of(node, "g").get("exclusive", "").removeprefix("kafka@") or None


def seen(server):
    """Returns the brokers and leaders that the gateway reports to clients."""
    listed = json.loads(server.kcat("-L", "-J", "-t", "t"))
    return ({b["id"]: b["name"] for b in listed["brokers"]},
            [p["leader"] for p in listed["topics"][0]["partitions"]])


def place_of(server, name, kind):
    """Asks `server` which broker's gateway coordinates a group (0) or a transaction (1)."""
    return struct.unpack(">i", server.ask(10, 1, short(name.encode()) + kind)[8:12])[0]


def producer(servers, place):
    """Returns a transactional producer whose coordinator is not the gateway at `place`."""
    for name in (f"p{i}" for i in range(99)):
        node = place_of(next(iter(servers.values())), name, b"\1")
        if servers[node].address != place:
            break
    p = confluent_kafka.Producer({"bootstrap.servers": servers[node].address,
                                  "transactional.id": name,
                                  "topic.metadata.refresh.interval.ms": 100})
    p.init_transactions(30)
    return p


def sends_offsets(p, member):
    """Returns whether the group accepts the offsets. It may not know the member yet."""
    p.begin_transaction()
    try:
        p.send_offsets_to_transaction([confluent_kafka.TopicPartition("t", 0, 1)],
                                      member.consumer_group_metadata(), 30)
    except confluent_kafka.KafkaException:
        return False
    finally:
        p.abort_transaction(30)
    return True


def refusal(server):
    """Returns the gateway's error code for a commit from an unknown member."""
    answer = server.ask(8, 2, short(b"g") + struct.pack(">i", 1) + short(b"nobody") +
                        struct.pack(">qi", -1, 1) + short(b"t") +
                        struct.pack(">iiq", 1, 0, 0) + short(b""))
    return struct.unpack(">h", answer[-2:])[0]


def comes_back(cluster, kafka, stack):
    """Members of the newer group protocol, and producers that send offsets for them, follow the
    advertised coordinator, also after a gateway returns."""
    first = place_of(kafka[1], "n", b"\0")
    other, place = kafka[first % 3 + 1], kafka[first].address
    member = consumer(other, "n", **{"group.protocol": "consumer"})
    assert_eq(4, len(take([member], 4)))
    kafka[first].stop()
    wait_until(lambda: place_of(other, "n", b"\0") != first, 30, "it is gone")
    copier = producer({n: k for n, k in kafka.items() if n != first}, place)
    wait_until(lambda: share([member]) and sends_offsets(copier, member), 60, "both have moved")
    kafka[first] = stack.enter_context(Kafka(mount=cluster[first].path(""), listen=place))
    wait_until(lambda: {place_of(k, "n", b"\0") for k in kafka.values()} == {first}, 30,
               "the server is back")
    copier = producer(kafka, "")
    wait_until(lambda: share([member]) and sends_offsets(copier, member), 30, "both are there")
    wait_until(lambda: share([member]) == [[0, 1, 2]] and
               len(state_of(cluster[first], "n")["members"]) == 1, 20, "it is there once")
    member.close()


def begins_anew(node, server):
    """A gateway never advertises fewer brokers while its own broker restarts. Otherwise librdkafka
    drops its pending requests to the others, and keeps waiting for the responses."""
    def cnt():
        answer = server.ask(3, 1, struct.pack(">i", 0))
        return answer and struct.unpack(">i", answer[:4])[0]

    node.kill()
    node.start()
    assert_eq(3, wait_until(cnt, 30, "it answers again"))
    node.wait_ready()


with Cluster() as cluster, contextlib.ExitStack() as stack:
    kafka = {node: stack.enter_context(Kafka(mount=cluster[node].path(""),
                                             listen=reserved_address())) for node in NODES}
    os.mkdir(cluster[1].path("topics/t"))
    with open(cluster[1].path("topics/t/config"), "w", encoding="utf-8") as f:
        f.write("num.partitions=3\n")
    cluster.wait_in_sync("t")
    for node in NODES:
        kafka[node].kcat("-P", "-t", "t", "-p", str(node - 1), "-z", "lz4", stdin=b"by %d\n" % node)

    leaders = [int(p["leader"]) for p in cluster[1].status("t")]
    want = ({n: kafka[n].address for n in NODES}, leaders)
    wait_until(lambda: all(seen(kafka[n]) == want for n in NODES), 30, "all are told the same")

    members = [consumer(kafka[node]) for node in NODES]
    assert_eq([b"by 1", b"by 2", b"by 3"], take(members, 3))
    wait_until(lambda: sorted(share(members)) == [[0], [1], [2]], 60, "each has a partition")

    # Members can also commit an earlier offset, whichever broker coordinates the groups.
    for member in members:
        place, = member.assignment()
        for offset in (1, 0, 1):
            member.commit(asynchronous=False, offsets=[
                confluent_kafka.TopicPartition("t", place.partition, offset)])

    # The members' gateway stops. A producer that sends offsets for them must look up the new
    # coordinator. librdkafka 2.16 would wait forever for a broker that is no longer advertised.
    place = holder(cluster[1])
    assert_eq({UNKNOWN_MEMBER_ID}, {refusal(k) for k in kafka.values()})
    gone, = [k for k in kafka.values() if k.address == place]
    copier = producer(kafka, place)
    assert sends_offsets(copier, members[0])
    shares = share(members)
    gone.stop()
    pause(0.3)
    sends_offsets(copier, members[0])
    wait_until(lambda: sends_offsets(copier, members[0]), 60, "the new coordinator is found")
    assert_eq(shares, share(members))
    cluster[1].append("topics/t/all", b"more\n")
    assert_eq([b"more"], take(members, 1))
    for member in members:
        member.close()
    kafka = {n: stack.enter_context(Kafka(mount=cluster[n].path(""), listen=k.address))
             if k is gone else k for n, k in kafka.items()}
    comes_back(cluster, kafka, stack)
    begins_anew(cluster[1], kafka[1])
