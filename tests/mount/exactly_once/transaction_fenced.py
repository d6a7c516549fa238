#!/usr/bin/env python3
# flags: thin
# Checks transaction ownership. A new session fences the previous one and all of its open files.
# Other processes need the transaction's number, and an abort names the process that requested it.
# An aborted transaction is never partly committed.
from t import *

ID = MNT + "/transactions/pay"


def say(fd, command):
    assert_eq(len(command), os.write(fd, command.encode()))


def put(name, what, at=ID):
    with opened(f"{at}/topics/{name}", os.O_WRONLY | os.O_APPEND) as fd:
        assert_eq(len(what), os.write(fd, what))


def is_open():
    with open(ID + "/state", encoding="utf-8") as f:
        return json.load(f)["state"] == "open"


def work(go_on):
    """Runs a transaction in another process, and pauses in the middle of it."""
    with opened(ID + "/control", os.O_RDWR) as control:
        say(control, "begin")
        put("a/0", b"its own\n")
        # A child process of the owner.
        run(f"echo 'of a child' >> '{ID}/topics/a/0'")
        os.read(go_on, 1)
        say(control, "commit")


def delayed_commit():
    """A late commit from a fenced session must not commit a later transaction."""
    with opened(ID + "/control", os.O_RDWR) as old:
        say(old, "begin")
        with opened(ID + "/topics/a/0", os.O_WRONLY) as file:
            os.write(file, b"old\n")
            with opened(ID + "/control", os.O_RDWR) as new:
                say(new, "begin")
                put("a/0", b"new\n")
                put("b/0", b"new\n")
                assert_errno("ESTALE", os.write, old, b"commit")
                assert_errno("ESTALE", os.write, old, b"begin")
                assert_errno("ESTALE", os.write, file, b"old\n")
                assert_eq(b"", read("a/0"))
                say(new, "commit")
    assert_eq((b"new\n", b"new\n"), (read("a/0"), read("b/0")))


def other_processes():
    wait, go_on = os.pipe()
    with Child(work, wait) as worker:
        wait_until(lambda: is_open() and os.stat(ID).st_size > 50)
        assert_errno("ESTALE", put, "a/0", b"stranger\n")
        with open(ID + "/control", "rb") as f:
            number = int(f.read())
        put("a/0", b"by its number\n", f"{ID}@{number}")
        assert_errno("ESTALE", put, "a/0", b"x\n", f"{ID}@{number - 1}")
        assert_errno("ENOENT", put, "a/0", b"x\n", f"{ID}@{number + 1}")
        # Only the session that began the transaction can commit it.
        with opened(ID + "/control", os.O_WRONLY) as fd:
            assert_errno("EPERM", os.write, fd, b"commit")
        os.write(go_on, b"x")
        worker.result()
    assert_eq(b"new\nits own\nof a child\nby its number\n", read("a/0"))
    assert_errno("ESTALE", put, "a/0", b"x\n", f"{ID}@{number}")


def aborted_by_an_operator():
    with opened(ID + "/control", os.O_RDWR) as control:
        say(control, "begin")
        put("a/0", b"never\n")
        operator = run(f"echo abort > '{ID}/control'; echo $$").decode().strip()
        if IS_THIN:
            operator = r"\d+"
        assert_errno("EINVAL", os.write, control, b"commit")
        assert_errors_line(f"EINVAL.*process {operator} of user {os.getuid()} "
                           "aborted the transaction")
        say(control, "begin")
        say(control, "abort")


def broker_forgets_the_beginning(broker):
    """The next broker process takes over the mount, and does not commit a partial transaction."""
    with opened(ID + "/control", os.O_RDWR) as control, \
            opened(ID + "/topics/a/0", os.O_WRONLY) as file, \
            opened(ID + "/offsets/g", os.O_WRONLY) as offsets, \
            opened(ID + "/control", os.O_WRONLY) as operator:
        say(control, "begin")
        os.write(file, b"forgotten\n")
        os.write(offsets, b"a 0 1\n")
        pid = broker.pid
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: broker.pid != pid and is_mounted())
        assert_errno("ECONNABORTED", put, "b/0", b"half\n")
        assert_errno("ECONNABORTED", os.write, file, b"half\n")
        assert_errno("ECONNABORTED", os.write, offsets, b"a 0 1\n")
        assert_errno("ESTALE", os.write, operator, b"abort")
        assert_errno("ECONNABORTED", os.write, control, b"commit")
        for name in ("topics/a/0", "offsets/g", "control"):
            assert_errors_line(f"uid=.* transactions/pay/{name}: .*the broker restarted")
        say(control, "begin")
        put("a/0", b"anew\n")
        say(control, "commit")
    assert read("a/0").endswith(b"by its number\nanew\n")
    assert_eq((b"new\n", None), (read("b/0"), committed("g", "a")))


def topic_deleted_in_the_middle():
    make_topic("c")
    with opened(ID + "/control", os.O_RDWR) as control:
        say(control, "begin")
        put("b/0", b"with c\n")
        put("c/0", b"gone\n")
        os.rmdir(topic("c"))
        assert_errno("ESTALE", os.write, control, b"commit")
        say(control, "abort")
    assert_eq(b"new\n", read("b/0"))


def more_than_memory():
    with opened(ID + "/control", os.O_RDWR) as control:
        line = b"x" * 499999 + b"\n"

        def fill():
            say(control, "begin")
            for _ in range(5):
                put("b/0", line)
                put("a/1", line)

        fill()
        size = os.stat(ID).st_size
        assert_errno("ENOBUFS", put, "b/0", line * 2)
        # A write to two partitions is stored in neither, although the first part would fit.
        both = "".join(json.dumps({"partition": p, "value": "y" * 300000}) + "\n" for p in (0, 1))
        assert_errno("ENOBUFS", put, "a/all.json", both.encode())
        assert_eq(size, os.stat(ID).st_size)
        assert_errno("ECANCELED", os.write, control, b"commit")
        say(control, "abort")
        # Several batches in each partition.
        fill()
        say(control, "commit")
        assert_eq((b"new\n" + line * 5, line * 5), (read("b/0"), read("a/1")))
        say(control, "begin")
        put("b/0", line)
        say(control, "abort")


allow_log("process .* was killed by signal 9")
with Broker("--set", "transaction.buffer.bytes=5500000") as broker:
    make_topic("a", 2)
    make_topic("b")
    make_group("g", "commit=manual")
    os.mkdir(ID)
    delayed_commit()
    other_processes()
    aborted_by_an_operator()
    if not IS_THIN:  # thin_failover.py checks this
        broker_forgets_the_beginning(broker)
    topic_deleted_in_the_middle()
    more_than_memory()
