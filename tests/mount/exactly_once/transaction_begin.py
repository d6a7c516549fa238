#!/usr/bin/env python3
# flags: quick thin=quick
# Records written through transactions/ID/ are in no log before `commit`, and all are there after
# it. An abort, a close or a timeout leaves no records.
from t import *

ID = MNT + "/transactions/pay"


def say(fd, command):
    assert_eq(len(command), os.write(fd, command.encode()))


def put(name, what, at=ID):
    with opened(f"{at}/topics/{name}", os.O_WRONLY | os.O_APPEND) as fd:
        assert_eq(len(what), os.write(fd, what))


def look(name):
    with open(f"{ID}/{name}", encoding="utf-8") as f:
        return f.read()


with Broker() as broker:
    make_topic("a", 2)
    make_topic("b")
    assert_eq([], os.listdir(MNT + "/transactions"))
    os.mkdir(ID)
    assert_errno("EEXIST", os.mkdir, ID)
    assert_errno("EINVAL", os.mkdir, ID + "@1")
    assert_eq(["pay"], os.listdir(MNT + "/transactions"))
    assert_eq(["control", "offsets", "state", "topics"], sorted(os.listdir(ID)))
    assert_errno("ESTALE", put, "a/0", b"x\n")
    with opened(ID + "/control", os.O_RDWR) as control:
        assert_eq(b"1\n", os.read(control, 100))
        assert_errno("EINVAL", put, "a/0", b"x\n")
        assert_errno("EINVAL", os.write, control, b"commit\n")
        say(control, "abort\n")
        say(control, "begin\n")
        assert_errno("EINVAL", os.write, control, b"begin\n")
        # A rejected write fails the commit, even if other writes follow.
        assert_errno("EINVAL", put, "b/all.json", b"{\n")
        put("a/0", b"discarded\n")
        assert_errno("ECANCELED", os.write, control, b"commit\n")
        assert_errors_line("ECANCELED .*failed with EINVAL: write abort")
        say(control, "abort\n")
        # So does an incomplete line or batch that the commit itself rejects.
        for name in "b/all.json", "b/0.batch":
            say(control, "begin\n")
            with opened(f"{ID}/topics/{name}", os.O_WRONLY | os.O_APPEND) as fd:
                os.write(fd, b"{" if "json" in name else bytes(5))
                assert_errno("EINVAL", os.write, control, b"commit\n")
                assert_errno("ECANCELED", os.write, control, b"commit\n")
                say(control, "abort\n")
        assert_errno("EINVAL", say, control, "begin strict\n")
        say(control, "begin\n")
        # Plain lines, a line without a newline, a keyed record and JSON, to partitions of two
        # topics.
        put("a/0", b"one\ntwo\n")
        put("a/1", b"three")
        put("b/by-key/k", b"four\n")
        put("b/all.json", b'{"key":"j","value":"five","headers":{"h":"x"}}\n')
        put("b/0.msg", b"si\nx")
        assert_errno("EPERM", open, ID + "/topics/a/0", "rb")
        state = json.loads(look("state"))
        assert_eq(("open", None), (state["state"], state.get("committed")))
        assert_eq([("a", 0, 2), ("a", 1, 1), ("b", 0, 3)],
                  sorted((p["topic"], p["partition"], p["records"]) for p in state["participants"]))
        assert os.stat(ID).st_size > 0
        assert_eq(b"", read("a/0") + read("a/1") + read("b/0"))
        say(control, "commit\n")
        assert_eq((b"one\ntwo\n", b"three\n"), (read("a/0"), read("a/1")))
        assert_eq([("k", "four", {}), ("j", "five", {"h": "x"}), (None, "si\nx", {})],
                  [(r.get("key"), r["value"], r.get("headers")) for r in records("b/all.json")])
        state = json.loads(look("state"))
        assert_eq(("none", state["session"]), (state["state"], state["committed"]))
        assert_eq(0, os.stat(ID).st_size)
        # One batch for one partition.
        say(control, "begin")
        put("a/0", b"three\n")
        put("a/0", b"four\n")
        say(control, "commit")
        assert_eq(b"one\ntwo\nthree\nfour\n", read("a/0"))
        # An empty transaction.
        say(control, "begin")
        say(control, "commit")
        # An abort discards the records, including an incomplete line.
        say(control, "begin")
        with opened(ID + "/topics/a/0", os.O_WRONLY) as fd:
            os.write(fd, b"gone\nbegin of ")
            say(control, "abort")
            assert_errno("EINVAL", os.write, fd, b"x\n")
            say(control, "begin")
            os.write(fd, b"five\n")
            say(control, "commit")
        assert_eq(b"one\ntwo\nthree\nfour\nfive\n", read("a/0"))
        # Timeouts.
        assert_errno("EINVAL", os.write, control, b"begin timeout.ms=900001")
        say(control, "begin timeout.ms=20")
        with contextlib.suppress(TimeoutError):
            put("a/0", b"late\n")
        wait_until(lambda: json.loads(look("state"))["state"] == "none")
        assert_errno("ETIMEDOUT", os.write, control, b"commit\n")
        assert_errno("ETIMEDOUT", put, "a/0", b"late\n")
        say(control, "begin")
        put("a/0", b"closed\n")
        assert_errno("EBUSY", os.rmdir, ID)
    assert_errno("ESTALE", put, "a/0", b"x\n")
    with open(MNT + "/metrics", encoding="utf-8") as f:
        metrics = dict(re.findall(r"^topicfs_transaction\w*?_(\w+) (\d+)$", f.read(), re.M))
    assert_eq({"open": "0", "buffer_bytes": "0", "staged_bytes": "0",
               "committed_total": "4", "dropped_total": "6", "stopped": "0"},
              metrics)
    assert_eq(b"one\ntwo\nthree\nfour\nfive\n", read("a/0"))
    broker.restart()
    assert_eq(["pay"], os.listdir(MNT + "/transactions"))
    with opened(ID + "/control", os.O_RDWR) as control:
        assert_eq(b"2\n", os.read(control, 100))
    os.rmdir(ID)
    assert_eq([], os.listdir(MNT + "/transactions"))
    broker.restart()
    assert_eq([], os.listdir(MNT + "/transactions"))
