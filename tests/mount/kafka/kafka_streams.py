#!/usr/bin/env python3
# flags: timeout=900 long=java-apps
# A Kafka Streams application with exactly_once_v2, two joins and an aggregation produces each
# result once. After a restart it logs no warning, and reads neither its input nor its changelogs
# again. It rebuilds lost state from the changelogs, and kafka-streams-application-reset resets it.
from three import *
from clients import *
from java_apps import Program, compile_program, kafka_cluster

ORDERS, CUSTOMERS, CITIES = 300, 10, 5


def write(name, lines):
    for p in range(2):
        c.cluster[1].append(f"topics/{name}/{p}", "".join(lines[p::2]).encode())


def run_once(number, state):
    """Processes more orders. Returns the warnings, and the numbers of records that the application
    has consumed and restored."""
    total = (number + 1) * ORDERS
    with Program(f"run{number}", "kafka-apps", "StreamsApp", c.servers, state) as app:
        app.wait_for(lambda: len(c.lines("known")) == CUSTOMERS, "the customers are known")
        write("orders", [f"{i} c{i % CUSTOMERS}\n" for i in range(total - ORDERS, total)])
        write("payments", [f"{i}\n" for i in range(total - ORDERS, total)])
        app.wait_for(lambda: len(c.lines("results")) >= total, "all orders are processed")
        output = app.finish()
    c.cluster.converge("results")
    results = [line.split() for line in c.lines("results")]
    assert_eq([(i, f"city{i % CITIES}") for i in range(total)],
              sorted((int(order), city) for order, city, _ in results))
    assert_eq([(f"city{k}", n + 1) for k in range(CITIES) for n in range(total // CITIES)],
              sorted((city, int(n)) for _, city, n in results))
    counts = re.search(r"^consumed (\d+) restored (\d+)$", output, re.M)
    warnings = re.findall(r"\] (?:WARN|ERROR) (.*)", output)
    print(f"run {number}:", *warnings, sep="\n")
    return warnings, int(counts[1]), int(counts[2])


def internal_topics():
    return [name for name in os.listdir(c.cluster[1].path("topics")) if name.startswith("shop-")]


compile_program("kafka_streams", "kafka-apps")
with kafka_cluster() as c:
    for topic_name in "orders", "payments", "customers", "known", "results":
        c.create(topic_name, 2)
    write("customers", [f"c{i} city{i % CITIES}\n" for i in range(CUSTOMERS)])
    assert_eq((2 * ORDERS + CUSTOMERS, 0), run_once(0, "state")[1:])
    assert_eq(([], 2 * ORDERS, 0), run_once(1, "state"))
    _, consumed, restored = run_once(2, "empty")
    assert consumed == 2 * ORDERS and restored > 0, (consumed, restored)

    assert internal_topics()
    c.tool("StreamsResetter", "--bootstrap-server", "SERVERS", "--application-id", "shop",
           "--input-topics", "orders", "--force")
    assert_eq([], internal_topics())
    assert_eq(b"0", c.cluster[1].read("groups/shop/offsets/orders/1").split()[0])
