#!/usr/bin/env python3
# flags: timeout=120
# An erased value does not return with a broker that was removed before it had erased the value.
import contextlib

from t import allow_log, assert_eq, run, wait_until
from three import Cluster


def is_done(command: str) -> bool:
    with contextlib.suppress(OSError):
        one.append("cluster/control", command.encode() + b"\n")
        return True
    return False


allow_log("may have erased records|ended after an error")
with Cluster() as cluster:
    one, _, three = cluster
    one.append("cluster/control", b"create t key.index=true\n")
    for key, value in ("a", b"SECRET\n"), ("b", b"kept\n"):
        one.append(f"topics/t/keys/{key}/all", value)
    cluster.converge("t")
    three.kill()
    wait_until(lambda: is_done("erase t a"), 30)
    wait_until(lambda: is_done("remove 3"), 30)
    wait_until(lambda: "erasing" not in one.status("t")[0], 60)
    wait_until(lambda: is_done(f"add 3@127.0.0.1:{three.port}"), 30)
    three.start()
    assert_eq(1, three.process.wait(60))
    assert "start it with an empty one" in three.said(), three.said()
    three.wipe()
    three.start()
    three.wait_ready()
    cluster.wait_in_sync("t")
    assert_eq(b"kept\n\n", three.read("topics/t/0"))
    assert_eq(b"", run("grep", "-rsl", "SECRET", *(node.data for node in cluster), status=None,
                       cwd="/")[1])
