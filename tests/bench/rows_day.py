"""A production day on three brokers, alongside Apache Kafka: the end-to-end latency of 20 MB/s of
lz4 records, during maintenance and during a rolling restart. See kafka_client/day.go."""
import json
import subprocess

from rows_kafka import LIMIT_S, Kafka, Topicfs, built_client
from sides import Failed

WARM_UP_S = 30
SETTINGS = ("log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000")


def rolling_restart(server, client, preexec):
    argv = ["timeout", str(LIMIT_S), client, "-brokers", ",".join(server.addresses), "-replicas=3",
            "rolling"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          preexec_fn=preexec) as process:
        for line in process.stdout:
            if line.startswith("{"):
                return json.loads(line)
            server.respawn(int(line), preexec)
            print(file=process.stdin, flush=True)
    raise Failed("the client has failed during the rolling restart")


def rows(bench, preexec, Row, Metric):
    def run(kind):
        client = built_client(bench)
        with kind(bench, preexec, 3, settings=SETTINGS) as server:
            return (server.franz_go(client, WARM_UP_S, ["day"]) |
                    rolling_restart(server, client, preexec))

    arms = {"topicfs": lambda: run(Topicfs), "Kafka": lambda: run(Kafka)}
    return [Row("day", "day", arms, [
        Metric("production day, end-to-end p50", "day_p50", "ns", under="Kafka", is_starved=True),
        Metric("  p99", "day_p99", "ns", under="Kafka", is_starved=True),
        Metric("  p99.9", "day_p999", "ns", under="Kafka", is_starved=True),
        Metric("  withheld by the host, % of a core", "day_stolen", "", under="Kafka"),
        Metric("rolling restart, longest pause", "rolling_max", "ns", under="Kafka",
               is_starved=True),
        Metric("  client errors", "rolling_errors", "")], rounds=1)]
