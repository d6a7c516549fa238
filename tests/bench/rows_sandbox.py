"""A whole run of `topicfs sandbox`, from its start until it has cleaned up."""
import time

from rows_kafka import output_of
from sides import Failed

ROUND_TRIP = """echo hello | kcat -b "$KAFKA_BOOTSTRAP_SERVERS" -P -t t &&
kcat -b "$KAFKA_BOOTSTRAP_SERVERS" -C -t t -c 1"""


def rows(bench, Row, Metric):
    def run():
        begin = time.monotonic_ns()
        if output_of(bench.broker_path, "sandbox", "--", "sh", "-c", ROUND_TRIP) != "hello\n":
            raise Failed("the record did not return")
        return {"ns": time.monotonic_ns() - begin}

    return [Row("sandbox", "sandbox", {"topicfs": run}, [
        Metric("a whole run with one round trip through kcat", "ns", "ns", under=None,
               limit=0.5e9)])]
