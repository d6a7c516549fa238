"""The design load at a sixth of its rate: 80 MB/s through three brokers to three consumers. The
busiest thread's time per record limits a broker on a larger machine. See kafka_client/load.go, and
docs/reference/performance.md for the targets."""
from rows_kafka import Kafka, Topicfs
from rows_scaling import touch_memory
from sides import Failed

SECONDS, PACED_SECONDS = 2, 6
PAGE_CACHE = 1200 << 20
# A run is repeated if a virtual machine's host has withheld this much CPU time.
STOLEN_MAX_S, ATTEMPTS = 0.025, 20
CODECS = ("plain", "lz4")


def rows(bench, preexec, Row, Metric):
    def load(server, codec):
        if codec == "plain":
            touch_memory(PAGE_CACHE)
        return server.franz_go(server.client, SECONDS, ["load_" + codec])

    def topicfs():
        server = bench.shared("load", lambda: Topicfs(bench, preexec, 3))
        return {key: value for codec in CODECS for key, value in load(server, codec).items()}

    def kafka():
        with Kafka(bench, preexec, 3) as server:
            # The first two passes warm up the JVM.
            passes = [load(server, codec) for codec in CODECS * 3]
        return passes[-2] | passes[-1]

    def busiest(title, codec, **how):
        return Metric("busiest thread per record, " + title, f"load_{codec}_busiest", "ns", **how)

    def second_worst_p99():
        p99s = []
        with Topicfs(bench, preexec, 3) as server:
            for attempt in range(ATTEMPTS):
                run = load(server, "plain")
                if run["load_plain_stolen"] <= STOLEN_MAX_S:
                    p99s.append(run["load_plain_p99"])
                if len(p99s) == 5:
                    return {"tail": sorted(p99s)[-2], "repeated": attempt - 4}
        raise Failed("the host has paused the machine in nearly every run")

    def paced(*settings):
        touch_memory(PAGE_CACHE)
        with Topicfs(bench, preexec, 1, settings=settings) as server:
            return server.franz_go(server.client, PACED_SECONDS, ["paced"])

    return [
        Row("load-paced", "load", {"topicfs": paced, "unsynced": lambda: paced("log.sync=false")}, [
            Metric("one broker, p95 of publishing at 30 MB/s", "paced_p95", "ns", under="unsynced",
                   most=3)], rounds=5),
        Row("load-p99", "load", {"topicfs": second_worst_p99}, [
            Metric("end-to-end p99, in four of five runs", "tail", "ns", under=None, limit=50e6),
            Metric("  runs repeated because the host paused the machine", "repeated", "",
                   under=None)],
            rounds=1),
        Row("load-kafka", "load", {"topicfs": topicfs, "Kafka": kafka}, [
            busiest("plain", "plain", under="Kafka", is_starved=True, most=0.6),
            busiest("lz4", "lz4", under="Kafka", is_starved=True),
            Metric("CPU per record, plain", "load_plain_warm_cpu", "ns", under="Kafka",
                   is_starved=True, most=1),
            Metric("end-to-end p99, plain", "load_plain_p99", "ns", under="Kafka",
                   is_starved=True)], rounds=3)]
