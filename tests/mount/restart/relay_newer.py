#!/usr/bin/env python3
# A reload starts the binary that lies there now, and a kill the one that served last. One that does
# not get ready is told, and the one before goes on. Where none does the mount is given up.
import shutil
from t import *

BINARY = CASE_DIR + "/topicfs"


def replace(what):
    """As a package does it: the old file stays what it is for who runs it."""
    shutil.copyfile(what, BINARY + ".new")
    os.chmod(BINARY + ".new", 0o755)
    os.rename(BINARY + ".new", BINARY)


def serves():
    """The binary of the process that serves: one that was killed answers nobody."""
    append("t/0", b"x\n")
    return os.stat(f"/proc/{broker.pid}/exe").st_ino


replace(TOPICFS)
Broker.binary = BINARY
with Broker() as broker:
    make_topic("t")
    first = os.stat(BINARY).st_ino
    assert_eq(first, serves())
    with opened(topic("t/0"), os.O_WRONLY) as fd:
        replace(TOPICFS)
        second = os.stat(BINARY).st_ino
        os.kill(broker.pid, signal.SIGKILL)
        assert_eq(first, serves(), "after a kill")
        run(BINARY, "reload", MNT, cwd="/")
        assert_eq(second, serves(), "after a reload")
        os.kill(broker.pid, signal.SIGKILL)
        assert_eq(second, serves(), "after a kill behind it")
        # No program at all, and one that ends at once.
        with open(CASE_DIR + "/text", "w") as f:
            f.write("no program\n")
        expect_log("ERROR .*cannot be started")
        for bad in (CASE_DIR + "/text", "/bin/false"):
            replace(bad)
            status, _ = run(TOPICFS, "reload", MNT, cwd="/", status=None)
            assert_eq(1, status, "a reload that fails")
            assert_errors_line("ENOEXEC .*cluster/control: the new broker process failed to start")
            assert_eq(second, serves(), "after a reload that failed")
        os.write(fd, b"still open\n")
        # Nobody else may have it reloaded.
        if not os.geteuid():
            run("setpriv", "--reuid=1000", "--clear-groups", TOPICFS, "reload", MNT, cwd="/",
                status=1)
    # The data directory is gone.
    os.rename(DATA, DATA + ".away")
    with open(DATA, "w"):
        pass
    expect_log("ERROR .*the data directory cannot be opened")
    expect_log("ERROR .*no broker process became ready; giving up")
    os.kill(broker.pid, signal.SIGKILL)
    assert broker.process.wait(30), "exit status"
    broker.process = None
    assert_errno("ENOTCONN", os.listdir, MNT)
    os.remove(DATA)
    os.rename(DATA + ".away", DATA)
    Broker.binary = TOPICFS
    broker.start()
    assert_eq(b"still open", read("t/0").splitlines()[-1])
