#!/usr/bin/env python3
# A service manager with a file descriptor store restarts the broker without affecting programs,
# even if the supervisor was killed too. Stopping the service removes the mount.
import array
import mmap
import socket
import stat
from t import *

stop = mmap.mmap(-1, 1)


class Manager:
    """A minimal systemd: the notification socket and the service's file descriptor store."""

    def __init__(self):
        os.chdir(CASE_DIR)
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind("notify")
        self.socket.settimeout(20)
        self.kept, self.process = [], None

    def hear(self):
        """Handles one notification from the service, and stores or drops its descriptors."""
        room = socket.CMSG_SPACE(2 * array.array("i").itemsize)
        said, control, _, _ = self.socket.recvmsg(1000, room)
        fds = array.array("i")
        for _, _, what in control:
            fds.frombytes(what)
        if b"FDSTORE=1" in said.splitlines():
            assert b"FDNAME=topicfs" in said.splitlines()
            assert not self.kept, "the store is full"
            self.kept = list(fds)
        if b"FDSTOREREMOVE=1" in said.splitlines():
            self.drop()
        return said.splitlines()

    def drop(self):
        for fd in self.kept:
            os.close(fd)
        self.kept = []

    def start(self):
        """Passes the descriptors as systemd does: starting at number 3, in any order."""
        kept = self.kept[::-1]
        script = """
            export LISTEN_PID=$$ LISTEN_FDS=%d LISTEN_FDNAMES=topicfs:topicfs
            exec "$@" %s""" % (len(kept), " ".join(f"{3 + i}<&{fd}" for i, fd in enumerate(kept)))
        with open(LOG, "ab") as log:
            self.process = subprocess.Popen(
                ["bash", "-c", script, "bash", TOPICFS, "broker", "--mount", MNT, "--data", DATA],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=kept,
                env=os.environ | {"NOTIFY_SOCKET": "notify"})
        while b"READY=1" not in self.hear():
            pass

    def end(self, number):
        self.process.send_signal(number)
        return self.process.wait(STOP_S)


def follow():
    """Reads a whole partition as it grows."""
    got = b""
    with opened(topic("t/0@earliest"), os.O_RDONLY) as fd:
        while not got.endswith(b"last\n"):
            got += os.read(fd, 1000)
    return got


def write():
    """Writes each line in two halves until it is asked to stop."""
    what = b""
    with opened(topic("t/0"), os.O_WRONLY | os.O_APPEND) as fd:
        while not stop[0]:
            for half in (b"%d" % len(what), b" end\n"):
                assert_eq(len(half), os.write(fd, half))
                what += half
        os.write(fd, b"last\n")
    return what + b"last\n"


manager = Manager()
manager.start()
make_topic("t")
modes = sorted(stat.S_IFMT(os.fstat(fd).st_mode) for fd in manager.kept)
assert_eq([stat.S_IFCHR, stat.S_IFREG], modes, "what is kept")
# The process that starts a broker must not have a file of that mount open.
with Child(follow) as reader, Child(write) as writer:
    for number, status in ((signal.SIGUSR2, 0), (signal.SIGKILL, -9), (signal.SIGUSR2, 0)):
        size = os.path.getsize(topic("t/0"))
        wait_until(lambda: os.path.getsize(topic("t/0")) > size)  # pylint: disable=W0640
        assert_eq(status, manager.end(number), "exit status")
        assert is_mounted()
        manager.start()
    stop[0] = 1
    assert writer.result(20) == reader.result(20), "a reader has something else"
# systemd drops an aborted mount from the store, but keeps the memory.
assert_eq(0, manager.end(signal.SIGUSR2), "exit status")
os.close(manager.kept.pop())
manager.start()
assert_eq(2, len(manager.kept))
assert_eq(0, manager.end(signal.SIGTERM), "exit status")
assert b"STOPPING=1" in manager.hear()
assert not manager.kept and not is_mounted()
