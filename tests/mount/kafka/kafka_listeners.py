#!/usr/bin/env python3
# flags: slow timeout=180
# Three brokers have several Kafka listeners each. A client learns every broker's address for the
# listener that it connected to, and works while all other listeners are unreachable.
import contextlib

from clients import *
from kafka_wire import Connection, compact
from links import enter_network
from three import *

import confluent_kafka
from confluent_kafka.admin import AdminClient, ConfigResource

GROUPS = [f"group{i}" for i in range(30)]
# Broker 1 also has a listener without a name, and broker 3 lacks EXTRA.
BASES = {"INTERNAL": 9090, "HOST": 10090, "EXTRA": 11090}
UNNAMED = 8091


def port_of(listener, n):
    return BASES[listener] + n


def address_of(listener, n):
    return f"{'localhost' if listener == 'HOST' else '127.0.0.1'}:{port_of(listener, n)}"


def options_of(n):
    options = ["--advertise", f"host={address_of('HOST', n)}"]
    for listener in list(BASES)[:2 if n == 3 else 3]:
        options += ["--kafka", f"{listener}=127.0.0.1:{port_of(listener, n)}"]
    return options + (["--kafka", f"127.0.0.1:{UNNAMED}"] if n == 1 else [])


def check_rejected(message, *options):
    """The broker and the gateway reject the same values."""
    for argv in (["broker", *options],
                 ["kafka", *("--listen" if word == "--kafka" else word for word in options)]):
        done = subprocess.run([TOPICFS, *argv, "--data", DATA], capture_output=True, text=True,
                              timeout=READY_S, check=False)
        assert done.returncode == 2 and message in done.stderr, done


def check_options():
    good = "--kafka", "A=127.0.0.1:1"
    check_rejected("requires --tokens", *good, "--kafka", "B=0.0.0.0:2", "--advertise", "B=b:2")
    check_rejected("requires --advertise", "--anonymous", "--kafka", "A=0.0.0.0:1")
    check_rejected("listener's name", "--kafka", "A B=127.0.0.1:1")
    check_rejected("listener's name", "--kafka", "=127.0.0.1:1")
    check_rejected("no listener has this name", *good, "--advertise", "B=b:1")
    check_rejected("every listener has a name", *good, "--advertise", "b:1")
    check_rejected("HOST:PORT", *good, "--advertise", "A=a:1\nremove 2\nkafka a:1")
    check_rejected("same address", *good, "--kafka", "B=127.0.0.1:2",
                   "--advertise", "B=127.0.0.1:1")
    check_rejected("exceed 480", *good, "--kafka", "B=127.0.0.1:2",
                   "--advertise", f"A={'a' * 250}:1", "--advertise", f"B={'b' * 250}:1")
    check_rejected("at most 8", *good * 9)


def ask(port, key, version, body):
    with contextlib.closing(Connection(port)) as via:
        return via.ask(key, version, body)


def brokers_at(port):
    listed = json.loads(subprocess.run(["kcat", "-b", f"127.0.0.1:{port}", "-L", "-J"], check=True,
                                       capture_output=True, timeout=30).stdout)
    return {b["id"]: b["name"] for b in listed["brokers"]}


def coordinator(port, name, kind=b"\0"):
    """Returns the node ID and the address, or the error code."""
    response = ask(port, 10, 1, short(name.encode()) + kind)
    error, message_len = struct.unpack_from(">hh", response, 4)
    if error:
        return error
    assert_eq(-1, message_len)
    return (struct.unpack_from(">i", response, 8)[0],
            f"{response[14:-4].decode()}:{struct.unpack('>i', response[-4:])[0]}")


def check_endpoints(listener, nodes):
    wanted = {n: address_of(listener, n) for n in nodes}
    for port in (port_of(listener, n) for n in nodes):
        assert_eq(wanted, brokers_at(port))
        described = ask(port, 60, 0, b"\0\0\0")
        for host, other in (address.split(":") for address in wanted.values()):
            assert compact(host.encode()) + struct.pack(">i", int(other)) in described, described
        for name in GROUPS:
            n = coordinator(UNNAMED, name)[0]
            assert coordinator(port, name) in ([(n, wanted[n])] if n in nodes else wanted.items())
            assert coordinator(port, name, b"\1") in wanted.items()


@contextlib.contextmanager
def reaching_only(listener):
    others = ", ".join([str(UNNAMED)] + [f"{base + 1}-{base + 3}" for name, base in BASES.items()
                                         if name != listener])
    run("nft", "-f", "-", cwd=CASE_DIR, stdin=b"table inet listeners { chain out { type filter "
        b"hook output priority 0; tcp flags == syn tcp dport { %s } counter drop; }; }\n"
        % others.encode())
    yield
    counted = subprocess.check_output(["nft", "list", "table", "inet", "listeners"], timeout=20)
    assert b"packets 0 " in counted, counted
    run("nft", "delete", "table", "inet", "listeners", cwd=CASE_DIR)


def round_trip(listener, group_id):
    """Writes to every partition in a transaction, and reads the records as a group."""
    servers = {"bootstrap.servers": address_of(listener, 2)}
    producer = confluent_kafka.Producer({**servers, "transactional.id": group_id})
    producer.init_transactions(30)
    producer.begin_transaction()
    for partition in range(6):
        producer.produce("t", group_id.encode(), partition=partition)
    producer.commit_transaction(30)
    consumer = confluent_kafka.Consumer({**servers, "group.id": group_id,
                                         "auto.offset.reset": "earliest"})
    consumer.subscribe(["t"])
    seen = set()

    def has_all():
        seen.update(m.partition() for m in consumer.consume(10, 0.1)
                    if not m.error() and m.value() == group_id.encode())
        return len(seen) == 6

    wait_until(has_all, 60, f"{listener} delivers every partition")
    consumer.commit(asynchronous=False)
    # The group now has a holder, which is stored by the address of its first listener.
    n, address = coordinator(port_of(listener, 1), group_id)
    assert_eq(address_of(listener, n), address)
    consumer.close()


def wait_registered():
    wait_until(lambda: all(len(re.findall(rb"state=up .*kafka=[\d.:]+ listeners=",
                                          node.read("cluster/brokers"))) == 3 for node in cluster),
               30, "every broker knows every gateway")


def check_control():
    def write(text):
        with opened(cluster[1].path("cluster/control"), os.O_WRONLY) as fd:
            os.write(fd, text)

    assert_errno("EINVAL", write, b"listeners A://a:1\n")
    for wrong in b"A://a", b"A://a:1,", b"a:1", b'A://a":1', b"A://a:1,,B://b:1":
        assert_errno("EINVAL", write, b"kafka a:1\nlisteners %s\n" % wrong)


enter_network()
open(LOG, "ab").close()
check_options()
cluster = Cluster("--set", "num.partitions=6")
for node in cluster:
    node.argv += options_of(node.number)
with cluster:
    wait_registered()
    check_control()
    line = cluster[1].read("cluster/brokers").decode().splitlines()[2]
    assert (" rack= kafka=127.0.0.1:9093 listeners=INTERNAL://127.0.0.1:9093,"
            "HOST://localhost:10093 version=") in line, line
    os.mkdir(cluster[1].path("topics/t"))
    cluster.converge()
    cluster.wait_in_sync("t")

    assert_eq({1: f"127.0.0.1:{UNNAMED}", 2: "127.0.0.1:9092", 3: "127.0.0.1:9093"},
              brokers_at(UNNAMED))
    assert_eq(set(NODES), {coordinator(UNNAMED, name)[0] for name in GROUPS})
    check_endpoints("INTERNAL", NODES)
    check_endpoints("HOST", NODES)
    check_endpoints("EXTRA", (1, 2))
    remote = [name for name in GROUPS if coordinator(UNNAMED, name)[0] == 3]
    for listener, name in zip(("INTERNAL", "HOST"), remote):
        with reaching_only(listener):
            round_trip(listener, name)
    # The partitions of broker 3 stay available to a listener that it lacks.
    with reaching_only("EXTRA"):
        round_trip("EXTRA", next(name for name in GROUPS if name not in remote))

    cluster[3].stop()
    cluster[3].start()
    cluster[3].wait_ready()
    wait_until(lambda: "kafka: ready" in cluster[3].said(), 30, "the gateway is back")
    wait_registered()
    check_endpoints("HOST", NODES)

    admin = AdminClient({"bootstrap.servers": address_of("HOST", 2)})
    (described,) = admin.describe_configs([ConfigResource("broker", "1")]).values()
    assert_eq(f"CLIENT://127.0.0.1:{UNNAMED},INTERNAL://127.0.0.1:9091,HOST://localhost:10091,"
              "EXTRA://127.0.0.1:11091", described.result(30)["advertised.listeners"].value)
