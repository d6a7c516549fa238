#!/usr/bin/env python3
# flags: thin
# Control files join a line that is written in pieces, and never apply a part of it.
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
    with opened(CONFIG, os.O_WRONLY) as config:
        send(config, "retention.ms=|7")
        crash()
        send(config, "00")
        write(MNT + "/cluster/control", "reload |\n")
        send(config, "01")
        write(MNT + "/cluster/control", "reload")
        os.statvfs(MNT)
        send(config, "2")
    assert_eq("700012", setting(CONFIG))


def create_topics(stop: str) -> int:
    cnt = 0
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        send(fd, "create n")
        while not os.path.exists(stop):
            send(fd, f"{cnt}| retention.ms=|-1")
            # A crash leaves the outcome of a metadata change unknown.
            with contextlib.suppress(FileExistsError):
                send(fd, "\n")
            send(fd, "create n")
            cnt += 1
        send(fd, f"{cnt} retention.ms=-1\n")
    return cnt + 1


def check_kills_during_writes() -> None:
    def created() -> set[str]:
        return {name for name in os.listdir(topic("")) if name.startswith("n")}

    with Child(create_topics, CASE_DIR + "/stop") as writer:
        for _ in range(3):
            cnt = len(created())
            wait_until(lambda: len(created()) > cnt)
            crash()
        os.mkdir(CASE_DIR + "/stop")
        assert_eq({f"n{i}" for i in range(writer.result())}, created())
    assert_eq({"-1"}, {setting(topic(name + "/config")) for name in created()})


allow_log("was killed by signal 9")
with Broker() as broker:
    check_group(MNT, "t")
    check_transaction(MNT, "t")
    check_queue(MNT, "t", crash)
    check_other_files()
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
