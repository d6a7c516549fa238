#!/usr/bin/env python3
# flags: timeout=900 long=java-mirrors
# A running Kafka Streams application with exactly_once_v2 moves from Apache Kafka to topicfs.
# Brokers of both clusters are killed during the copy. All records are equal, and after promote the
# application rebuilds its state from the mirrored changelogs and produces each result once.
import threading

from apache_source import *
from java_apps import Program, compile_program
from kafka import KafkaAdminClient

STEP, CUSTOMERS, CITIES = 20, 10, 5


def offsets(cluster):
    """confluent-kafka can return stray bytes after the metadata of an offset."""
    with contextlib.closing(KafkaAdminClient(bootstrap_servers=cluster.address)) as admin:
        return {place: (found.offset, found.metadata)
                for place, found in admin.list_group_offsets("shop")["shop"].items()}


def order(cluster):
    """Writes more orders and their payments."""
    global total
    numbers = range(total, total + STEP)
    cluster.write("orders", [f"{i} c{i % CUSTOMERS}" for i in numbers])
    cluster.write("payments", numbers)
    total += STEP


def keep_ordering(is_done):
    while not is_done.wait(0.2):
        order(old)


def wait_progress():
    """Waits until the mirror has results that the application has yet to produce."""
    ends = old.offsets("results")
    link.wait(lambda: sum(int(row["end"] or 0) > end + 1
                          for row, end in zip(link.rows("results"), ends)) == len(ends),
              "new results are mirrored", LIMIT_S)


def kill_brokers():
    leader = old.partitions("results")[0].leader
    old.kill(leader)
    wait_progress()
    old.start(leader)
    for choose in new.controller, lambda: new[int(link.rows("results")[0]["leader"])]:
        node = choose()
        node.kill()
        wait_progress()
        node.start()
        node.wait_ready()
        new.wait_in_sync("results")
    old.retry(lambda: all(len(p.isrs) == 3 for p in old.partitions("results")), "Kafka is in sync")
    wait_progress()


allow_log(".")
compile_program("kafka_streams", "kafka-apps")
total = 0
with Site("new", 3) as new:
    with Apache("kafka-java", 3, "min.insync.replicas=2\n") as old:
        for name in "orders", "payments", "customers", "known", "results":
            old.create(name, 2)
        old.write("customers", [f"c{i} city{i % CITIES}" for i in range(CUSTOMERS)])
        link = new.link(old, "topics=.*", "groups=shop", "sync.interval.ms=500")
        with Program("before", "kafka-apps", "StreamsApp", old.address, "before") as app:
            app.wait_for(lambda: len(old.records("known")) == CUSTOMERS, "the customers are known")
            done = threading.Event()
            writer = threading.Thread(target=keep_ordering, args=(done,))
            writer.start()
            try:
                wait_progress()
                kill_brokers()
                assert writer.is_alive()
                # The application stops while its input and its repartition topics have a backlog.
                app.finish()
            finally:
                done.set()
                writer.join()
        order(old)
        moved = len(old.records("results"))
        assert 0 < moved < total, (moved, total)
        names = [name for name in old.admin.list_topics(timeout=60).topics if name[:2] != "__"]
        assert any(name.endswith("-changelog") for name in names), names
        for name in (name for name in names if name.endswith("-repartition")):
            starts = old.offsets(name, OffsetSpec.earliest())
            link.wait(lambda: [int(row["start"] or -1) for row in link.rows(name)] == starts,
                      f"{name} is purged up to {starts}", LIMIT_S)
        wait_equal(old, link, *names)
        assert "differences: 0" in report_of(link, "verify")
        report_of(link, "promote all")
        here = Client(new.address)
        assert offsets(old)
        assert_eq(offsets(old), offsets(here))

    with Program("after", "kafka-apps", "StreamsApp", new.address, "after") as app:
        order(here)
        app.wait_for(lambda: len(here.records("results")) >= total, "all orders are processed")
        assert re.search(r" restored [1-9]", app.finish())
    results = [line.split() for line in here.values("results")]
    print(f"{moved} of {total} results were mirrored")
    assert_eq([(i, f"city{i % CITIES}") for i in range(total)],
              sorted((int(number), city) for number, city, _ in results))
    assert_eq([(f"city{k}", n + 1) for k in range(CITIES) for n in range(total // CITIES)],
              sorted((city, int(n)) for _, city, n in results))
