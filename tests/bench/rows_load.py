"""The design load at a sixth of its rate: 80 MB/s through three brokers to three consumers. The
busiest thread's time per record limits a broker on a larger machine. See kafka_client/load.go, and
docs/internals/decisions/kafka-data-path.md for the targets."""
import functools

from rows_kafka import Kafka, Topicfs, certificates
from rows_scaling import touch_memory
from sides import Failed

SECONDS = 2
PAGE_CACHE = 1200 << 20
# A run is repeated if a virtual machine's host has withheld this much CPU time.
STOLEN_MAX_S, ATTEMPTS = 0.025, 20
CODECS = ("plain", "lz4")


def rows(bench, preexec, Row, Metric):
    def load(server, codec):
        if codec == "plain":
            touch_memory(PAGE_CACHE)
        return server.franz_go(server.client, SECONDS, ["load_" + codec])

    def shared(start, codecs):
        server = bench.shared(start, start)
        return {key: value for codec in codecs for key, value in load(server, codec).items()}

    def arm(codecs, start):
        return functools.partial(shared, start, codecs)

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

    arms = {"0.2.0": arm(CODECS, lambda: Topicfs(bench, preexec, 3, program=bench.previous_path)),
            "topicfs": arm(CODECS, lambda: Topicfs(bench, preexec, 3)),
            "TLS": arm(["lz4"], lambda: Topicfs(bench, preexec, 3, certificates(bench)))}
    return [
        Row("load", "load", arms, [
            busiest("plain", "plain", under="0.2.0", most=0.9),
            busiest("lz4", "lz4", under="0.2.0", most=1),
            busiest("lz4, TLS", "lz4", over="TLS", under="0.2.0", most=1.15)], rounds=5),
        Row("load-p99", "load", {"topicfs": second_worst_p99}, [
            Metric("end-to-end p99, in four of five runs", "tail", "ns", under=None, limit=50e6),
            Metric("  runs repeated because the host paused the machine", "repeated", "",
                   under=None)],
            rounds=1),
        Row("load-kafka", "load", {"topicfs": arms["topicfs"], "Kafka": kafka}, [
            *(busiest(codec, codec, under="Kafka", is_starved=True) for codec in CODECS),
            Metric("CPU per record, plain", "load_plain_warm_cpu", "ns", under="Kafka",
                   is_starved=True, most=1),
            Metric("end-to-end p99, plain", "load_plain_p99", "ns", under="Kafka",
                   is_starved=True)], rounds=1)]
