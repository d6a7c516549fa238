#!/usr/bin/env python3
# flags: follower thin
# The start of a line never becomes a record if its writer is killed, its connection is lost, or the
# broker stops. A writer that finishes normally still needs no newline.
import threading

import files_wire as w
from pieces import send, write
from t import *

APPEND = os.O_WRONLY | os.O_APPEND
KILLED = r"ECONNABORTED .*{}: .*because its writer was killed"


def assert_new(wanted: str, what: str = "") -> None:
    """Checks the records since the last call. The marker follows any line that a close stores."""
    global seen
    append("t/0", b"marker\n")
    values = wait_until(lambda: (now := read("t/0")[seen:]).endswith(b"marker\n") and now)
    assert_eq(wanted + "marker\n", values.decode(), what)
    seen += len(values)


def die_inside(path: str, pieces: str, number: int = signal.SIGTERM, between=lambda: None) -> None:
    def work() -> None:
        threading.Thread(target=signal.pause, daemon=True).start()
        send(os.open(path, APPEND), pieces)
        between()
        os.kill(os.getpid(), number)
        signal.pause()
    assert_eq(number, os.WTERMSIG(Child(work).wait()))


def check_files() -> None:
    for name in "0", "all", "by-key/k", "keys/k/all", "after/1s":
        die_inside(topic("t/" + name), "paid 123456\npaid 123")
        assert_new("paid 123456\n", name)
        assert_errors_line(KILLED.format("topics/t/" + name))
    die_inside(topic("t/all.json"), '{"value":"valid"}', signal.SIGKILL)
    assert_new("")


def check_scripts() -> None:
    die = "sh -c 'printf half; kill -KILL $$' >&3"
    for script, wanted in (
            ("printf hello >&3", "hello\n"),
            ("env printf hello >&3", "hello\n"),
            ("printf hel >&3; sh -c 'kill -KILL $$'; /bin/false; printf lo >&3", "hello\n"),
            ("printf half >&3; exit 143", ""),
            ("env printf half >&3; kill -TERM $$", ""),
            (f"{die}; echo restarted >&3", "restarted\n"),
            (f"printf id= >&3; {die}; env echo ' rest' >&3 || echo failed >&3", "failed\n")):
        run("bash", "-c", f"exec 3>>t/0; {script}; exit", status=None)
        assert_new(wanted, script)


def check_opener() -> None:
    """A thread opens the file, a child writes the start of a line, and the parent is killed."""
    def work() -> None:
        Child(send, os.open(topic("t/0"), APPEND), "half").result()
        os.kill(os.getpid(), signal.SIGKILL)

    def start() -> None:
        threading.Thread(target=work).start()
        signal.pause()

    Child(start).wait()
    assert_new("")


def check_transaction() -> None:
    files = f"{MNT}/transactions/x"
    os.mkdir(files)
    with opened(files + "/control", os.O_RDWR) as control:
        send(control, "begin\n")
        die_inside(files + "/topics/t/0", "whole\nhalf")
        assert_errno("ECANCELED", send, control, "commit\n")
        send(control, "abort\n|begin\n")
        Child(write, files + "/topics/t/0", "no| newline").result()
        send(control, "commit\n")
    wait_until(lambda: read("t/0").endswith(b"newline\n"))
    assert_new("no newline\n")


def check_socket() -> None:
    for closes in False, True:
        with w.Files(DATA + "/socket") as files:
            files.ask(w.OPEN, "topics/t/0", flags=APPEND)
            files.ask(w.WRITE, data=b"whole\nlast")
            if closes:
                files.ask(w.CLOSE)
        if not closes:
            wait_until(lambda: errors_lines("topics/t/0: .*discarded, because the client's conn"))
        assert_new("whole\nlast\n" if closes else "whole\n")


def reload() -> None:
    run(TOPICFS, "reload", DATA, cwd="/")


def check_stop() -> None:
    with contextlib.ExitStack() as stack:
        if not IS_THIN:
            files = stack.enter_context(w.Files(DATA + "/socket"))
            files.ask(w.OPEN, "topics/t/0", flags=APPEND)
            files.ask(w.WRITE, data=b"socket")
        fd = os.open(topic("t/0"), APPEND)
        send(fd, "whole\nhalf")
        broker.stop()
        assert_errno("ENOTCONN", os.close, fd)
    with open(LOG, encoding="utf-8") as f:
        assert re.search(r"topics/t/0: .*\(4 bytes\) is discarded", f.read())
    broker.start()
    assert_new("whole\n")


with Broker() as broker:
    seen = 0
    make_topic("t", 1, "key.index=true")
    check_files()
    check_scripts()
    check_opener()
    check_transaction()
    if not IS_THIN:
        check_socket()
    die_inside(topic("t/0"), "half", between=reload)
    assert_new("", "after a reload")
    check_stop()
