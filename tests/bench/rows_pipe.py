"""topicfs pipe with jq, compared with jq on a plain file, and work --batch compared with pipe."""
import json
import os
import time

from rows_growth import children_ns, cpu_ns
from rows_query import output_of

RECORDS = 500000
LINES = 1000000
AWK = ("awk", "$1 % 2")
JQ = ("jq", "-nc", "inputs | select(.amount > 100)")


class Filter:
    """Orders of about 100 bytes, of which the filter keeps half."""

    def __init__(self, bench):
        self.bench, self.runs = bench, 0
        self.file = bench.sub("pipe-orders")

    def input(self):
        if not os.path.exists(self.file):
            with open(self.file, "w", encoding="ascii") as file:
                for i in range(RECORDS):
                    order = {"id": 10**9 + i, "customer": f"customer-{i % 997}",
                             "item": f"chair, model {i}", "quantity": i % 7, "amount": i * 37 % 200}
                    file.write(json.dumps(order, separators=(",", ":")) + "\n")
        return self.file

    def on_file(self):
        path = self.input()
        begin = time.monotonic()
        output_of("sh", "-c", '"$@" <"$0" >"$0.out"', path, *JQ)
        return {"ops": RECORDS, "seconds": time.monotonic() - begin}

    def on_topics(self):
        side = self.bench.sides["topicfs"]
        side.check()
        patterns = side.fresh(), side.fresh()
        source, target = (os.path.dirname(pattern) for pattern in patterns)
        output_of("dd", f"if={self.input()}", f"of={source}/0", "bs=512K", "conv=fsync")
        self.runs += 1
        begin = time.monotonic()
        output_of(side.mount.argv[0], "pipe", "--mount", side.mount.dir, "--once",
                  f"pipe-{self.runs}", os.path.basename(source), os.path.basename(target),
                  "--", *JQ)
        seconds = time.monotonic() - begin
        for pattern in patterns:
            side.drop(pattern)
        return {"ops": RECORDS, "seconds": seconds}


def through_awk(bench, subcommand):
    """The CPU time of the broker, the command and awk for each line."""
    side = bench.sides["topicfs"]
    side.check()
    patterns = side.fresh(), side.fresh()
    source, target = (os.path.dirname(pattern) for pattern in patterns)
    output_of("sh", "-c", 'seq "$1" | dd of="$0/0" bs=512K iflag=fullblock conv=fsync', source,
              str(LINES))
    names = [f"awk-{time.monotonic_ns()}", os.path.basename(source)]
    names = [*names, os.path.basename(target)] if subcommand == "pipe" else ["--batch", "100000",
                                                                             *names]
    before = cpu_ns(side.mount.pids()) + children_ns()
    output_of("sh", "-c", '"$@" >"$0"', bench.sub("awk-out"), side.mount.argv[0], subcommand,
              "--mount", side.mount.dir, "--once", *names, "--", *AWK)
    spent = cpu_ns(side.mount.pids()) + children_ns() - before
    for pattern in patterns:
        side.drop(pattern)
    return {"cpu": spent / LINES}


def rows(bench, Row, Metric):
    jq = Filter(bench)
    return [Row("pipe-jq", "pipe", {"native": jq.on_file, "topicfs": jq.on_topics}, [
        Metric("topicfs pipe with jq", "rate", "/s", under="native")], rounds=3),
        Row("work-batch", "pipe", {"pipe": lambda: through_awk(bench, "pipe"),
                                   "topicfs": lambda: through_awk(bench, "work")}, [
            Metric("work --batch with awk, CPU per line", "cpu", "ns", under="pipe", most=1.5)],
            rounds=3)]
