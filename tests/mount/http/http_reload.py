#!/usr/bin/env python3
# An HTTP read that waits for records survives a reload of the broker. It skips no record that
# arrives meanwhile, and notices a topic that was recreated meanwhile.
import contextlib
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from t import MNT, TOPICFS, Broker, append, assert_eq, make_topic, run, topic, wait_until
from web import Web, refused


def waiting_cnt():
    """Counts the gateway's threads that poll a client, the shutdown and one or two files."""
    cnt = 0
    for task in Path(f"/proc/{web.process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            arguments = (task / "syscall").read_text().split()[1:]
            cnt += arguments[1:2] in (["0x3"], ["0x4"]) and "poll" in (task / "wchan").read_text()
    return cnt


def across_reload(path, change):
    """Starts a read, and calls change() after the reload and before the gateway notices it."""
    idle = waiting_cnt()
    with ThreadPoolExecutor(1) as pool:
        response = pool.submit(web.get, f"topics/{path}&timeout=60s")
        wait_until(lambda: waiting_cnt() > idle)
        os.kill(web.process.pid, signal.SIGSTOP)
        try:
            run(TOPICFS, "reload", MNT, cwd="/")
            change()
        finally:
            os.kill(web.process.pid, signal.SIGCONT)
        return response.result()


def values(response):
    assert_eq(200, response.status, f"{response!r}")
    return sorted(m["value"] for m in response.json["messages"])


def write_both():
    append("t/0", b"a\n")
    append("t/2", b"b\nc\n")


def recreate():
    os.rmdir(topic("t"))
    make_topic("t", 3)
    append("t/0", b"new\n" * 9)


with Broker(), Web() as web:
    make_topic("t", 3)
    append("t/0", b"old\n")
    first = across_reload("t/messages?from=latest", write_both)
    assert_eq(["a", "b", "c"], values(first))
    assert_eq({"0": 2, "1": 0, "2": 2}, first.json["next_offsets"])
    assert_eq(["b", "c"], values(across_reload("t/messages?partition=2&offset=2", write_both)))
    assert_eq(["x", "y"], values(across_reload("t/messages?partition=1&from=-1",
                                               lambda: append("t/1", b"x\ny\n"))))
    make_topic("m")
    member = "m/messages?group_id=g&client_id=c"
    assert_eq([], values(web.get(f"topics/{member}&timeout=0")))
    assert_eq(["z"], values(across_reload(member, lambda: append("m/0", b"z\n"))))
    refused(409, across_reload("t/messages?partition=0&from=latest", recreate), "created again")

    make_topic("k", 3, "key.index=true")
    append("k/keys/anna/all", b"old\n")
    assert_eq(["new"], values(across_reload("k/keys/anna/messages?from=latest",
                                            lambda: append("k/keys/anna/all", b"new\n"))))
