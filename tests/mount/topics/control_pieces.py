#!/usr/bin/env python3
# Control files and `0@42` join a line that is written in pieces, and never apply a part of it.
import threading

from pieces import *

CONFIG, DEFAULT = topic("t/config"), "604800000"


def crash() -> None:
    pid = broker.pid
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (pid, broker.process.pid))
    # Until a thin mount has noticed the loss, the outcome of a write is unknown.
    os.statvfs(MNT)


def settled() -> str:
    """Metadata changes are ordered, so one that a close has started is done after this one."""
    configure("t", f"segment.ms={time.time_ns()}")
    return setting(CONFIG)


def check_other_files() -> None:
    for directory, name, value in (("schemas/s", "compatibility", "full"),
                                   ("links/l", "byte.rate", "12345")):
        os.mkdir(f"{MNT}/{directory}")
        write(f"{MNT}/{directory}/config", f"{name}=|{value[:2]}|{value[2:]}|\n")
        assert_eq(value, setting(f"{MNT}/{directory}/config", name))
    with opened(MNT + "/cluster/quotas", os.O_WRONLY) as fd:
        send(fd, "client-id=c producer_byte_rate=1000")
        Child(os.close, fd).result()
        os.close(os.dup(fd))
        assert_eq("", text(MNT + "/cluster/quotas"))
        send(fd, "000")
    assert "=1000000\n" in text(MNT + "/cluster/quotas")


def check_whole_commands() -> None:
    if not IS_THIN:
        with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
            assert_errno("EEXIST", send, fd, "create t ")  # as from an older HTTP gateway
    with opened(MNT + "/cluster/control", os.O_WRONLY | os.O_APPEND) as fd:
        send(fd, "create u |retention.ms=-1|\n")
    with opened(CONFIG, os.O_WRONLY) as fd:
        send(fd, "retention.ms=70000")
        assert_eq("70000", setting(CONFIG))
        assert_errno("EINVAL", send, fd, " ")
        assert_errno("EINVAL", send, fd, "retention.ms=x")
        send(fd, "retention.ms=|retention.bytes=7000000")
        assert_eq((DEFAULT, "7000000"), (setting(CONFIG), setting(CONFIG, "retention.bytes")))


def check_failures() -> None:
    configure("t", "retention.ms=-1")
    assert_errno("EINVAL", write, CONFIG, "retention.ms=|x\n")
    assert_errno("EINVAL", write, CONFIG, "retention.ms=|x")
    assert_errno("EMSGSIZE", write, CONFIG, "retention.ms=" + ("|" + " " * 600000) * 2)
    with opened(CONFIG, os.O_WRONLY) as fd:
        assert_errno("EINVAL", send, fd, "bad=1\ndelete.")
        assert_errno("EINVAL", send, fd, "retention.ms=70000\n")
    assert_eq("-1", settled())


def leave_open(end) -> None:
    for _ in range(3):
        threading.Thread(target=signal.pause, daemon=True).start()
    send(os.open(CONFIG, os.O_WRONLY), "retention.ms=")
    end()


def check_closes() -> None:
    for script, wanted in (
            ("printf retention.ms= >&3; (:); /bin/true; echo 70000 >&3", "70000"),
            ("env printf retention.ms= >&3; env printf 70000 >&3", "70000"),
            ("printf retention.ms= >&3", DEFAULT),
            ("printf retention.ms= >&3; kill -KILL $$", "-1"),
            ("printf retention.ms= >&3; exit 143", "-1"),
            ("env printf retention.ms= >&3; kill -TERM $$", "-1"),
            ("sh -c 'printf retention.ms=; kill -KILL $$' >&3; exec 3>&-", "-1")):
        configure("t", "retention.ms=-1")
        run("bash", "-c", f"exec 3>t/config; {script}; exit", status=None)
        assert_eq(wanted, settled(), script)
    assert_errors_line("discarded, because its writer was killed")
    for end, wanted in ((lambda: os._exit(0), DEFAULT),
                        (lambda: os.execv("/bin/true", ["true"]), DEFAULT),
                        (lambda: os.kill(os.getpid(), signal.SIGKILL), "-1")):
        configure("t", "retention.ms=-1")
        Child(leave_open, end).wait()
        assert_eq(wanted, settled())


def delete_as_nobody() -> None:
    os.setuid(65534)
    # With a second open file, only the release shows that the first one is closed.
    with opened(MNT + "/cluster/control", os.O_WRONLY):
        write(MNT + "/cluster/control", "delete-records |t 0 latest")


def check_restarts() -> None:
    make_topic("log")
    with opened(CONFIG, os.O_WRONLY) as config, opened(topic("log/0@0"), os.O_WRONLY) as log:
        send(config, "retention.ms=|7")
        send(log, "first\n" + "x" * 5000)
        crash()
        send(config, "00")
        send(log, "y")
        write(MNT + "/cluster/control", "reload |\n")
        send(config, "01")
        send(log, "z\n")
    assert_eq("70001", setting(CONFIG))
    assert_errno("EINVAL", write, topic("log/0@2"), "no| newline")
    with opened(topic("log/0@3"), os.O_WRONLY) as fd:
        assert_errno("ERANGE", send, fd, "start |end\n")
        append("log/0", b"other\n")
        send(fd, "end\n")
    assert_eq(b"first\n" + b"x" * 5000 + b"yz\nother\nstart end\n", read("log/0"))


def write_numbers(stop: str) -> int:
    cnt = 0
    with opened(topic("numbers/0@0"), os.O_WRONLY) as fd:
        send(fd, "<")
        while not os.path.exists(stop):
            send(fd, f"{cnt}|>\n<")
            cnt += 1
        send(fd, "\n")
    return cnt


def check_kills_during_writes() -> None:
    make_topic("numbers")
    with Child(write_numbers, CASE_DIR + "/stop") as writer:
        for _ in range(3):
            size = os.path.getsize(topic("numbers/0"))
            wait_until(lambda: os.path.getsize(topic("numbers/0")) > size)
            crash()
        os.mkdir(CASE_DIR + "/stop")
        wanted = "".join(f"<{i}>\n" for i in range(writer.result())) + "<\n"
    assert_eq(wanted, text(topic("numbers/0")))


allow_log("was killed by signal 9")
with Broker() as broker:
    check_group(MNT, "t")
    check_transaction(MNT, "t")
    check_queue(MNT, "t", crash)
    check_other_files()
    check_whole_commands()
    check_failures()
    check_closes()
    if not os.geteuid() and not IS_THIN:
        Child(delete_as_nobody).result()
        wait_until(lambda: errors_lines("EACCES uid=65534 .*cluster/control"))
        assert read("t/0").startswith(b"ab\n")
    check_restarts()
    if not IS_THIN:
        broker.restart()
        check_kills_during_writes()
