#!/usr/bin/env python3
# Listing groups takes the same number of requests however many groups there are, and a summary
# shows a user no more than the group's own files do.
from openmetrics import read_metrics
from t import *
from web import *


def requests():
    return sum(value for name, value in read_metrics(MNT)[0].items()
               if name.startswith("topicfs_requests_total"))


def list_counted(route):
    before = requests()
    rows = web.get(route).json["consumer_groups"]
    return [(row["group_id"], row["lag"]) for row in rows], requests() - before


def make_group(name, commits):
    os.mkdir(f"{MNT}/groups/{name}")
    with open(f"{MNT}/groups/{name}/commit", "w") as file:
        file.write(commits)


with Broker(), Web() as web:
    for topic in ("mine", "other", "x" * 249):
        make_topic(topic)
        append(f"{topic}/0", b"a\nb\nc\n")
    make_group("both", "mine 0 1\nother 0 2\n")
    make_group("both2", "other 0 0\n")
    assert_eq([], list_counted(f"topics/{'x' * 249}/consumers")[0])
    rows, of_topic = list_counted("topics/mine/consumers")
    assert_eq([("both", 2)], rows)
    rows, of_all = list_counted("consumer-groups")
    assert_eq([("both", 3), ("both2", 3)], rows)

    others = sorted(f"g{i}" for i in range(100))
    for name in others:
        make_group(name, "other 0 2\n")
    rows, cnt = list_counted("topics/mine/consumers")
    assert_eq([("both", 2)], rows)
    assert cnt <= of_topic + 10, (cnt, of_topic)
    rows, cnt = list_counted("consumer-groups")
    assert_eq([("both", 3), ("both2", 3)] + [(name, 1) for name in others], rows)
    assert cnt <= of_all + 10, (cnt, of_all)
    assert of_all > 0

    for name, mode in (("g0", 0o700), ("g1", 0o711), ("g2", 0o744), ("g3", 0o755)):
        os.chmod(f"{MNT}/groups/{name}", mode)
    text = subprocess.run(["cat", f"{MNT}/groups/g3/list"], user=65534, group=65534,
                          extra_groups=[], check=True, capture_output=True, text=True).stdout
    summaries = dict(line.split("/", 1) for line in text.splitlines()[1:])
    assert not {"g0", "g1", "g2"} & set(summaries), summaries
    assert_eq(1, json.loads(summaries["g3"])["lag"])
    os.chmod(f"{MNT}/groups/both", 0o700)
    assert_eq("1\n0 both2\n", subprocess.run(
        ["cat", f"{MNT}/cluster/group-shards"], user=65534, group=65534, extra_groups=[],
        check=True, capture_output=True, text=True).stdout)
