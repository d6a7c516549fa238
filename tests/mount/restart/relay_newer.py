#!/usr/bin/env python3
# flags: slow timeout=120
# A reload starts the newly installed binary, and a kill restarts the binary that ran last. If the
# new binary does not become ready, that is reported and the previous one continues. If neither
# becomes ready, the mount is shut down.
import shutil
from t import *

BINARY = CASE_DIR + "/topicfs"


def replace(what):
    """Replaces the binary as a package does. Running processes keep the old file."""
    shutil.copyfile(what, BINARY + ".new")
    os.chmod(BINARY + ".new", 0o755)
    os.rename(BINARY + ".new", BINARY)


def serves():
    """Returns the inode of the serving binary. The append ensures that the broker is alive."""
    append("t/0", b"x\n")
    return os.stat(f"/proc/{broker.pid}/exe").st_ino


replace(TOPICFS)
Broker.binary = BINARY
with Broker() as broker:
    make_topic("t")
    first = os.stat(BINARY).st_ino
    assert_eq(first, serves())
    with opened(topic("t/0"), os.O_WRONLY | os.O_APPEND) as fd:
        replace(TOPICFS)
        second = os.stat(BINARY).st_ino
        os.kill(broker.pid, signal.SIGKILL)
        assert_eq(first, serves(), "after a kill")
        run(BINARY, "reload", MNT, cwd="/")
        assert_eq(second, serves(), "after a reload")
        os.kill(broker.pid, signal.SIGKILL)
        assert_eq(second, serves(), "after a kill behind it")
        # A file that is not a program, and a program that exits immediately.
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
        # Other users may not request a reload.
        if not os.geteuid():
            run("setpriv", "--reuid=1000", "--clear-groups", TOPICFS, "reload", MNT, cwd="/",
                status=1)
    # The binary is missing.
    os.rename(BINARY, BINARY + ".away")
    expect_log("WARN .*cannot be reloaded")
    run(TOPICFS, "reload", MNT, cwd="/", status=1)
    os.rename(BINARY + ".away", BINARY)
    # The data directory is missing.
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
