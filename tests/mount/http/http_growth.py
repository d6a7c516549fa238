#!/usr/bin/env python3
# The bytes that the gateway gets from the broker for one request do not grow with unrelated schemas
# and groups, and a group member does not ask about each of its partitions again and again.
import shutil
from pathlib import Path

from t import *
from web import *

PARTITIONS = 60


def received(call):
    """Returns the result of the call, and the gateway's receives and their bytes."""
    trace = CASE_DIR + "/trace"
    with subprocess.Popen(["strace", "-f", "-s", "0", "-e", "trace=recvfrom", "-o", trace, "-p",
                           str(web.process.pid)], stderr=subprocess.PIPE) as tracer:
        assert b"attached" in tracer.stderr.readline()
        result = call()
        tracer.send_signal(signal.SIGINT)
        tracer.communicate()
    lengths = [int(n) for n in re.findall(r"= (\d+)$", Path(trace).read_text(), re.MULTILINE)]
    assert lengths
    return result, len(lengths), sum(lengths)


def register(subject, title, version=1):
    os.makedirs(f"{MNT}/schemas/{subject}", exist_ok=True)
    with open(f"{MNT}/schemas/{subject}/{version}", "w") as file:
        file.write(json.dumps({"title": title}))


def make_group(name, text, file="commit"):
    os.mkdir(f"{MNT}/groups/{name}")
    with open(f"{MNT}/groups/{name}/{file}", "w") as opened_file:
        opened_file.write(text)


def check_lookups():
    def look_up():
        answers = [web.get(path) for path in (
            "/schemas/ids/1", "/schemas/ids/1/versions", "/subjects/a/versions/latest",
            "/subjects/a/versions", "topics/mine/consumers")]
        assert_eq([200] * len(answers), [answer.status for answer in answers])
        return [answer.json for answer in answers]

    register("b", "shared")
    register("a", "own")
    register("a", "shared", 2)
    make_group("both", "mine 0 0\nother 0 0\nother 1 0\n")
    before, _, few = received(look_up)
    assert_eq([{"subject": "a", "version": 2}, {"subject": "b", "version": 1}], before[1])
    assert_eq(["both"], [group["group_id"] for group in before[-1]["consumer_groups"]])
    for i in range(100):
        register(f"s{i}", str(i))
        make_group(f"group-with-a-long-name-{i}", "other 0 0\n")
    after, _, many = received(look_up)
    assert_eq(before, after)
    assert many < few + 2000, (few, many)
    os.unlink(f"{MNT}/schemas/a/2")
    os.unlink(f"{MNT}/schemas/s0/1.purge")
    assert_eq(["b"], web.get("/schemas/ids/1/subjects").json)
    for path in "3", "0", "x", "99999999999":
        assert_eq(404, web.get("/schemas/ids/" + path).status, path)
    assert_eq(Path(f"{MNT}/cluster/schemas").read_text().splitlines()[:1],
              Path(f"{MNT}/schemas/@of=a").read_text().splitlines())


def check_member(reset):
    def poll(timeout=0):
        answer = web.poll(f"topics/wide/messages?group_id={reset}&client_id=a&timeout={timeout}")
        return [(m["partition"], m["value"]) for m in answer.json["messages"]]

    make_group(reset, f"auto.offset.reset={reset}\n", "config")
    messages, _, size = received(poll)
    assert_eq([], messages)
    assert size < PARTITIONS * 1000, size
    for partition in 7, 3, PARTITIONS - 1:
        append(f"wide/{partition}", b"new\n")
        messages, cnt, _ = received(poll)
        assert_eq([(partition, "new")], messages)
        assert cnt < PARTITIONS, cnt
    late = threading.Timer(0.1, append, ("wide/5", b"late\n"))
    late.start()
    assert_eq([(5, "late")], poll(20000))
    late.join()


if not shutil.which("strace"):
    skip("strace is not installed")
with Broker(), Web() as web:
    make_topic("mine")
    make_topic("other", 2)
    make_topic("wide", PARTITIONS)
    check_lookups()
    check_member("earliest")
    check_member("latest")
