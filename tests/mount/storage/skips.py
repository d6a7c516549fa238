#!/usr/bin/env python3
# Every kind of reader passes the skips of a mirrored log and reaches its end, which is a skip.
import tarfile

from clients import *
from queues import Worker, ack, make_queue
from share_client import ACCEPT, Session, ShareClient
from t import *
from web import *

START, TIME_MS = 5 * 10**12, 4 * 10**12
OFFSETS = [START + n for n in (3, 4, 6, 7, 6 * 10**9 + 8, 6 * 10**9 + 9, 6 * 10**9 + 10,
                               6 * 10**9 + 11)]
TIMES = [TIME_MS] * 2 + [TIME_MS + 1] * 2 + [-1] * 2 + [TIME_MS + 2] * 2
END = OFFSETS[-1] + 9
LINES = b"".join(b"%d\n" % offset for offset in OFFSETS)


def drain(path):
    """Returns the results of all reads until poll reports nothing more."""
    got = []
    with opened(path, os.O_RDONLY | os.O_NONBLOCK) as fd:
        for _ in range(20):
            try:
                got.append(os.read(fd, 4096))
            except BlockingIOError:
                assert not select.select([fd], [], [], 0)[0], f"{path} stays readable"
                return got
    return fail(f"{path} does not end")


def lag(name):
    """Returns the columns COMMITTED, END and LAG."""
    return get(name + "/lag").splitlines()[1].split()[2:5]


def check_files():
    assert_eq(LINES, read("copy/0"))
    assert_eq(OFFSETS, [record["offset"] for record in records("copy/0.json")])
    assert_eq(OFFSETS[-3:], [record["offset"] for record in records("copy/0@-3..jsonl")])
    for suffix in "", ".json", ".jsonl", ".batch":
        with open(topic(f"copy/0@{START + 5}..{END - 1}{suffix}"), "rb") as f:
            assert_eq(os.fstat(f.fileno()).st_size, len(f.read()), suffix)
    assert_eq(LINES, b"".join(drain(topic("copy/0@earliest"))))
    assert_eq(LINES.split(), drain(topic("copy/0@earliest.msg")))
    assert_eq(8, b"".join(drain(topic("copy/all@earliest.json"))).count(b"\n"))
    for suffix in "", ".json", ".msg":
        with opened(topic(f"copy/0@{END - 2}{suffix}"), os.O_RDONLY) as fd:
            assert not select.select([fd], [], [], 0)[0], f"a skip makes {suffix} readable"


def check_groups():
    for n, (suffix, *settings) in enumerate((
            ("",), (".json",), (".msg",), (".json", "max.deliveries=3"),
            ("", "max.poll.records=3"))):
        make_group(f"g{n}", *settings)
        got = drain(group(f"g{n}/topics/copy{suffix}"))
        assert_eq(8, len(got) if suffix == ".msg" else b"".join(got).count(b"\n"), suffix)
        assert_eq([str(END), str(END), "0"], lag(f"g{n}"), f"{suffix} {settings}")
    make_group("manual", "commit=manual")
    put("manual/commit", f"copy 0 {START + 1000}\n")
    assert_eq(LINES.split()[4:], b"".join(drain(group("manual/topics/copy"))).split())
    put("manual/commit", f"copy 0 {OFFSETS[-1] + 1}\n")
    assert_eq("0", lag("manual")[2])


def check_dead_letters():
    make_queue("rejects", "dlq=aside")
    with Worker("rejects", "copy") as worker:
        for offset in OFFSETS:
            ack("rejects", "reject", worker.take(str(offset)))
        wait_until(lambda: lag("rejects") == [str(END), str(END), "0"])
    assert_eq(LINES.split(), sorted(read("aside/0").split()))


def check_http(web):
    for query, cnt in ("", 8), ("from=-1", 1), (f"partition=0&offset={END - 2}", 0):
        page = web.get("topics/copy/messages?" + query).json
        assert_eq(OFFSETS[8 - cnt:], [message["offset"] for message in page["messages"]], query)
        assert_eq({"0": END}, page["next_offsets"], query)
    offset, got = START, []
    for _ in range(9):
        page = web.get(f"topics/copy/messages?partition=0&offset={offset}&max_messages=1").json
        got += [message["offset"] for message in page["messages"]]
        offset = page["next_offsets"]["0"]
    assert_eq((OFFSETS, END), (got, offset))
    for query, cnt in ("", 8), ("&filter=offset%3E0", 8), (f"&partition=0&from={END - 2}", 0):
        events = web.ask("GET", "topics/copy/messages?to=latest" + query, check=False,
                         headers={"Accept": "text/event-stream"}).body
        assert_eq(LINES.split()[8 - cnt:], re.findall(rb'"offset":(\d+)', events), query)
    polls = [web.poll("topics/copy/messages?group_id=web&timeout=0").json for _ in range(3)]
    assert_eq(OFFSETS, [message["offset"] for poll in polls for message in poll["messages"]])
    assert_eq({"0": END}, polls[-1]["next_offsets"])


def check_kafka_python(address, isolation):
    import kafka as kafka_python

    partition, got = kafka_python.TopicPartition("copy", 0), []
    consumer = kafka_python.KafkaConsumer(bootstrap_servers=address, fetch_max_wait_ms=10,
                                          auto_offset_reset="earliest", isolation_level=isolation)
    consumer.assign([partition])
    wait_until(lambda: got.extend(consumer.poll(50).get(partition, [])) or
               consumer.position(partition) == END)
    assert_eq(list(zip(OFFSETS, TIMES, [0] * 6 + [1] * 2)),
              [(record.offset, record.timestamp, record.timestamp_type) for record in got])
    found = [consumer.offsets_for_times({partition: TIME_MS + n})[partition] for n in range(4)]
    assert_eq([OFFSETS[0], OFFSETS[2], OFFSETS[6], None], [at and at.offset for at in found])
    consumer.close()


def check_librdkafka(address, isolation, name):
    from confluent_kafka import Consumer, KafkaError, TopicPartition

    partition, stats = TopicPartition("copy", 0), []
    consumer = Consumer({"bootstrap.servers": address, "group.id": name,
                         "auto.offset.reset": "earliest", "isolation.level": isolation,
                         "enable.partition.eof": True, "fetch.wait.max.ms": 10, "check.crcs": True,
                         "statistics.interval.ms": 20, "stats_cb": stats.append})
    consumer.assign([partition])
    assert_eq(LINES.split(), [consumer.poll(20).value() for _ in OFFSETS])
    end = consumer.poll(20)
    assert_eq((KafkaError._PARTITION_EOF, END), (end.error().code(), end.offset()))
    assert_eq(END, consumer.position([partition])[0].offset)
    assert_eq(END, consumer.commit(asynchronous=False)[0].offset)

    # A client that did not pass the skip would fetch it again and again.
    def is_at_end():
        consumer.poll(0.02)
        own = json.loads(stats[-1])["topics"]["copy"]["partitions"]["0"] if stats else {}
        return (own.get("next_offset"), own.get("consumer_lag")) == (END, 0)

    wait_until(is_at_end)
    consumer.close()


def check_share_group(kafka):
    client = ShareClient(kafka.port)
    assert_eq(0, client.configure("shared", auto_offset_reset="earliest"))
    session, got = Session(client, "shared", "m", "copy", [0]), []
    while len(got) < len(OFFSETS):
        got += [leased.offset for leased in session.take()]
    assert_eq(OFFSETS, got)
    session.ack(*((0, offset, offset, ACCEPT) for offset in got))
    wait_until(lambda: lag("shared") == [str(END), str(END), "0"])


with tarfile.open(os.environ["SOURCE"] + "/tests/golden/v2_mirrored.tar.xz") as tar:
    tar.extractall(CASE_DIR)
os.rename(CASE_DIR + "/mirrored", DATA)
with Broker():
    check_files()
    check_groups()
    check_dead_letters()
    with Web() as web:
        check_http(web)
    for direct in False, True:
        with Kafka(direct=direct) as kafka:
            for isolation in "read_committed", "read_uncommitted":
                check_kafka_python(kafka.address, isolation)
                check_librdkafka(kafka.address, isolation, f"{isolation}-{direct}")
            if not direct:
                check_share_group(kafka)
    # A promoted mirror continues after the skip.
    append("copy/0", b"own\n")
    assert_eq([OFFSETS[-1], END], [record["offset"] for record in records("copy/0@-2..json")])
run(TOPICFS, "verify", DATA, cwd=CASE_DIR)
