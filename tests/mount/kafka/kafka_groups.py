#!/usr/bin/env python3
# flags: timeout=180
# Members share the partitions of a topic. If a member crashes, the others resume its partitions at
# the committed offsets. A static member gets its partitions back. The mount shows the group's
# offsets.
from t import *
from clients import *

SESSION_MS = 3000


class Member:
    """A process that consumes t one record at a time, and prints each after committing it."""

    def __init__(self, kafka, *options):
        self.out = f"{CASE_DIR}/member-{time.monotonic_ns()}"
        with open(self.out, "w", encoding="utf-8") as out:
            self.process = subprocess.Popen(
                [sys.executable, "-c", CONSUMER, kafka.address, *options], stdout=out,
                stderr=subprocess.DEVNULL, env=os.environ | {"PYTHONPATH": CLIENTS})

    def said(self):
        """Returns the complete lines that the member has printed."""
        with open(self.out, encoding="utf-8") as f:
            return f.read().split("\n")[:-1]

    def assigned(self):
        """Returns the partitions of the member's latest assignment."""
        held = [line.split()[1:] for line in self.said() if line.startswith("assigned")]
        return held[-1] if held else None

    def records(self):
        return [line.split()[1] for line in self.said() if line.startswith("record")]

    def end(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        self.process.wait(STOP_S)


CONSUMER = """
import signal, sys
import confluent_kafka
settings = dict(word.split("=") for word in sys.argv[2:])
ends = []
signal.signal(signal.SIGTERM, lambda *_: ends.append(1))
consumer = confluent_kafka.Consumer({"bootstrap.servers": sys.argv[1], "group.id": "g",
    "auto.offset.reset": "earliest", "enable.auto.commit": False, "session.timeout.ms": %d,
    "heartbeat.interval.ms": 200, **settings})
def tell(consumer, partitions):
    if settings.get("partition.assignment.strategy") == "cooperative-sticky":
        consumer.incremental_assign(partitions)
    held = consumer.assignment() or partitions
    print("assigned", *sorted(p.partition for p in held), flush=True)
consumer.subscribe(["t"], on_assign=tell)
while not ends:
    message = consumer.poll(0.1)
    if message and not message.error():
        consumer.commit(message, asynchronous=False)
        print("record", message.value().decode(), flush=True)
consumer.close()
""" % SESSION_MS


def put_records(first, cnt):
    for i in range(first, first + cnt):
        append(f"t/{i % 4}", b"%d\n" % i)


def all_read(*members):
    """On a slow machine a member may time out, and its current record is then delivered again."""
    return sorted({int(r) for m in members for r in m.records()})


with Broker(), Kafka() as kafka:
    make_topic("t", 4)
    put_records(0, 40)
    one = Member(kafka)
    wait_until(lambda: len(all_read(one)) == 40, 30, "one member has read all")
    assert_eq(["0", "1", "2", "3"], one.assigned())
    assert_eq([10] * 4, [committed("g", "t", p) for p in range(4)])

    # A second member gets half of the partitions, and all of them when the first is killed.
    two = Member(kafka)
    wait_until(lambda: two.assigned() and len(one.assigned()) == 2, 30, "both have a half")
    assert_eq(["0", "1", "2", "3"], sorted(one.assigned() + two.assigned()))
    put_records(40, 40)
    wait_until(lambda: len(all_read(one, two)) == 80, 30, "both have read the rest")
    assert_eq(list(range(80)), all_read(one, two))
    one.end(signal.SIGKILL)
    put_records(80, 40)
    wait_until(lambda: len(all_read(one, two)) == 120, 60, "the other goes on")
    assert_eq(list(range(120)), all_read(one, two))
    assert_eq(["0", "1", "2", "3"], two.assigned())
    # A member that exits leaves the group, so the others do not wait for its session timeout.
    two.end()

    # An inactive group's offsets are reset through the mount, and new members start there.
    wait_until(lambda: "exclusive" not in state("g"), 10, "the mount has the group back")
    put("g/seek", "t earliest\n")

    # A static member that returns within its session gets its partitions back, and the other member
    # keeps its own.
    static = [Member(kafka, f"group.instance.id=i{i}", "session.timeout.ms=60000") for i in (0, 1)]
    wait_until(lambda: all(m.assigned() and len(m.assigned()) == 2 for m in static), 40,
               "the static members have a half each")
    wait_until(lambda: len(all_read(*static)) == 120, 30, "they have read all again")
    before = [m.assigned() for m in static]
    generations = len(static[1].said())
    static[0].end(signal.SIGKILL)
    static[0] = Member(kafka, "group.instance.id=i0", "session.timeout.ms=60000")
    wait_until(static[0].assigned, 50, "it is back")
    assert_eq(before, [m.assigned() for m in static])
    assert_eq(generations, len(static[1].said()))
    for m in static:
        m.end(signal.SIGKILL)

    # Cooperative rebalancing.
    again = Member(kafka, "group.id=g2", "partition.assignment.strategy=cooperative-sticky")
    wait_until(lambda: len(all_read(again)) == 120, 30, "a group of its own reads all")
    more = Member(kafka, "group.id=g2", "partition.assignment.strategy=cooperative-sticky")
    wait_until(lambda: len(again.said()) and more.assigned() and len(more.assigned()) == 2, 30,
               "cooperative members share")
    put_records(120, 40)
    wait_until(lambda: len(all_read(again, more)) == 160, 30, "they have read the rest")
    assert_eq(list(range(160)), all_read(again, more))
    again.end()
    more.end()
