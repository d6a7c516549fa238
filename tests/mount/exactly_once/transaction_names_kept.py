#!/usr/bin/env python3
# flags: slow timeout=300
"""Names below transactions/ stay valid when the serving process is replaced.

The kernel repeats a path lookup only once after ESTALE, so an open() that overlaps two crashes
relies on this. An O_PATH descriptor holds a name in the same way, without depending on timing."""
import errno
import os
import signal

from t import LOG, MNT, Broker, Child, assert_eq, opened, sleep_in_mount, wait_until
from three import Cluster, Mount

FILES = ("topics/t/0", "topics/t/by-key/k", "offsets/g", "control", "state")
# More than the IDs that the next process inherits (RELAY_ID_CNT in relay_ids.h).
SESSION_CNT = 4200


def crash(server: Broker | Mount) -> None:
    def ready_cnt() -> int:
        with open(getattr(server, "log", LOG), "rb") as log:
            return log.read().count(b": ready")

    before = ready_cnt()
    os.kill(server.pid, signal.SIGKILL)
    wait_until(lambda: ready_cnt() > before, 30, "a new process is ready")


def read(path: str) -> bytes:
    with open(path, "rb", buffering=0) as f:
        return f.readall()


def append(path: str, data: bytes) -> None:
    with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
        assert_eq(len(data), os.write(fd, data))


def hold(path: str) -> str:
    """Returns a path to the same inode, which the kernel opens without a new lookup."""
    return f"/proc/{os.getpid()}/fd/{os.open(path, os.O_PATH)}"


def check_names(server: Broker | Mount, mnt: str) -> None:
    for path in "topics/t", "groups/g", "transactions/x":
        os.mkdir(f"{mnt}/{path}", 0o750)
    append(f"{mnt}/groups/g/config", b"commit=manual\n")
    append(f"{mnt}/topics/t/0", b"first\n")
    with opened(f"{mnt}/transactions/x/control", os.O_RDWR) as control:
        held = {name: hold(f"{mnt}/transactions/x/{name}") for name in (*FILES, "", "topics/t")}
        for _ in range(2):
            crash(server)
        assert_eq(0o750, os.stat(held[""]).st_mode & 0o777)
        assert_eq(b"1\n", read(held["control"]))
        os.write(control, b"begin\n")
        append(held["topics/t/0"], b"file\n")
        append(held["topics/t/by-key/k"], b"key\n")
        append(held["topics/t"] + "/0", b"directory\n")
        append(held["offsets/g"], b"t 0 1\n")
        assert b'"state":"open"' in read(held["state"])
        assert_eq(b"first\n", read(f"{mnt}/topics/t/0"), "the records before the commit")
        os.write(control, b"commit\n")
    wait_until(lambda: read(f"{mnt}/topics/t/0") == b"first\nfile\nkey\ndirectory\n")
    wait_until(lambda: read(f"{mnt}/groups/g/offsets/t/0") == b"1\n")


def check_waiting_open(cluster: Cluster, web: Mount) -> None:
    """A replayed open waits until the coordinator has the session again."""
    def open_and_write(path: str) -> int:
        with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
            try:
                os.write(fd, b"aborted\n")
            except OSError as e:
                return e.errno
        return 0

    with opened(web.path("transactions/x/control"), os.O_RDWR) as control:
        os.write(control, b"begin\n")
        path = hold(web.path("transactions/x/topics/t/0"))
        for node in cluster:
            os.kill(node.pid, signal.SIGSTOP)
        try:
            writer = Child(open_and_write, path)
            wait_until(lambda: sleep_in_mount(writer.pid), 10, "the open waits")
            crash(web)
        finally:
            for node in cluster:
                os.kill(node.pid, signal.SIGCONT)
        assert_eq(errno.ECONNABORTED, writer.result(30))
    assert b"ESTALE" not in web.read("errors"), web.read("errors")


def check_many_sessions(web: Mount) -> None:
    """An ID that is in use is not displaced by the names of its sessions."""
    directory = hold(web.path("transactions/x"))
    for _ in range(SESSION_CNT):
        with opened(web.path("transactions/x/control"), os.O_RDWR) as control:
            name = f"transactions/x@{int(os.read(control, 100))}"
            os.stat(web.path(name))
    crash(web)
    assert b'"state":' in read(directory + "/state")


def main() -> None:
    with Broker() as broker:
        check_names(broker, MNT)
    with Cluster() as cluster, Mount("web", [node.port for node in cluster]) as web:
        check_names(web, web.mnt)
        check_waiting_open(cluster, web)
        check_many_sessions(web)


main()
