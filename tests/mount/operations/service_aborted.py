#!/usr/bin/env python3
# A FUSE connection that is aborted ends the broker in order: what was accepted is there at the next
# start, which replaces the mount, and the stop counts as clean. Its exit status has a service
# manager start it again; that of a broker whose mount somebody took away does not.
import ctypes
import socket

from t import *

MNT_DETACH = 2

expect_log("the kernel closed the FUSE connection")
expect_log("unmounted by another process")
with Broker() as broker:
    make_topic("t")
    append("t/0", b"one\n")
    kept = os.open(topic("t/0"), os.O_WRONLY | os.O_APPEND)
    os.write(kept, b"two\ntail")
    reader = Child(os.read, os.open(topic("t/0@latest"), os.O_RDONLY), 10)
    wait_until(reader.is_waiting)
    if not os.listdir("/sys/fs/fuse/connections"):
        run("mount", "-t", "fusectl", "fusectl", "/sys/fs/fuse/connections")
    number = os.minor(os.stat(MNT).st_dev)
    with open(f"/sys/fs/fuse/connections/{number}/abort", "w") as f:
        f.write("1")
    assert_errno("ECONNABORTED", reader.result)
    assert_eq(1, broker.process.wait(10), "exit status of the broker")
    broker.process = None
    with contextlib.suppress(OSError):
        os.close(kept)
    assert os.path.exists(DATA + "/clean-shutdown")
    broker.start()
    assert_eq(b"one\ntwo\n", read("t/0"))
    append("t/0", b"three\n")
    assert_eq(b"one\ntwo\nthree\n", read("t/0"))
    # The socket delays the RELEASE of a closed file, which the unmount then drops.
    holder, sender = socket.socketpair()
    with opened(topic("t/0"), os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, b"closed")
        socket.send_fds(sender, [b"x"], [fd])
    pid = broker.pid
    os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: is_stopped(pid))
    holder.close()
    assert_eq(0, ctypes.CDLL(None).umount2(MNT.encode(), MNT_DETACH))
    os.kill(pid, signal.SIGCONT)
    # This also removes the mount from any mount namespace that another case has just created.
    os.rmdir(MNT)
    assert_eq(0, broker.process.wait(10), "exit status after umount")
    broker.process = None
    broker.start()
    assert_eq(b"one\ntwo\nthree\nclosed\n", read("t/0"))
