"""topicfs pipe with jq, compared with jq on a plain file."""
import json
import os
import time

from rows_query import output_of

RECORDS = 500000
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


def rows(bench, Row, Metric):
    jq = Filter(bench)
    return [Row("pipe-jq", "pipe", {"native": jq.on_file, "topicfs": jq.on_topics}, [
        Metric("topicfs pipe with jq", "rate", "/s", under="native")], rounds=3)]
