#!/usr/bin/env python3
# flags: follower remote thin
# A copy of a topic keeps the order of each partition, whatever the target's number of partitions.
from t import *

COPY = os.environ["SOURCE"] + "/examples/copy.sh"


def values(name):
    return [r["value"] for r in records(name + ".json")]


with Broker():
    make_topic("a", 3)
    for i in range(3):
        run(f"seq -f '{i} %.0f' 5000 >> a/{i}")
    for cnt in 2, 3, 5:
        for kind, command in (("json", f"sh '{COPY}' a $TO"),
                              ("jsonl", "cat a/all.jsonl >> $TO/all.jsonl")):
            make_topic(f"{kind}{cnt}", cnt)
            run(command, env={"TO": f"{kind}{cnt}"})
            for i in range(3):
                assert values(f"a/{i}") == [v for v in values(f"{kind}{cnt}/{i % cnt}")
                                            if v[0] == str(i)], (kind, cnt, i)
    make_topic("batch", 3)
    run("cat a/all.batch >> batch/all.batch", status=1)
    assert_errors_line(" EINVAL .*batch/all.batch: .*order.*all.json")
    assert_eq(b"", read("batch/all"))
    run("cat a/2.batch >> batch/2.batch")
    assert values("a/2") == values("batch/2")
