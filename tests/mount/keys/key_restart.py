#!/usr/bin/env python3
# A key's open files, watches and directory survive a reload, a crash, and lookups of many keys.
from t import *
from watchers import Watcher, inotify_metric

KEY = "t/keys/%" + "k" * 200 + "+/long"


def crash():
    pid = broker.pid
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: has_ended(pid))


def look_up_many():
    for n in range(5000):
        assert not os.path.exists(topic(f"t/keys/{n}/value"))
    assert inotify_metric("watches") < 10


def check_changed_topic():
    """The watch continues after the index was off, and ends with its topic."""
    make_topic("changed", 1, "key.index=true")
    watcher = Watcher(topic("changed/keys/anna"))
    for setting in "key.index=false", "key.index=true":
        configure("changed", setting)
    for _ in range(4):
        append("changed/keys/anna/all", b"x\n")
        watcher.wait("all", "value")
    os.rmdir(topic("changed"))
    wait_until(lambda: not inotify_metric("watches"))


def check_idle_followers():
    """A reload does not forget that the deleted records had other keys."""
    make_topic("idle", 1, "key.index=true")
    append("idle/keys/quiet/all", b"old\n")
    with (opened(topic("idle/keys/quiet/all@earliest"), os.O_RDONLY) as stream,
          opened(topic("idle/keys/quiet/all"), os.O_RDONLY) as tail,
          opened(topic("idle/keys/busy/all@earliest"), os.O_RDONLY) as behind):
        os.fstat(tail)
        assert_eq([b"old\n", b"old\n", b""], [os.read(fd, 99) for fd in (stream, tail, tail)])
        append("idle/keys/busy/all", b"x\n" * 9)
        run("echo delete-records idle 0 5 > ../cluster/control")
        run(TOPICFS, "reload", MNT, cwd="/")
        append("idle/keys/quiet/all", b"new\n")
        os.fstat(tail)
        assert_eq([b"new\n"] * 2, [os.read(fd, 99) for fd in (stream, tail)])
        assert_errno("ESTALE", os.read, behind, 99)


def replace_values():
    """Returns how many values it has written."""
    cnt = 0
    while not os.path.exists(CASE_DIR + "/stop"):
        with open(topic("crashes/keys/k/value"), "wb", buffering=0) as f:
            f.write(b"%d" % cnt)
            f.write(b"." * 500)
        cnt += 1
    return cnt


def check_crashed_writes():
    """Each value is stored once and whole, wherever a crash interrupts it."""
    def has_grown(size):
        return lambda: os.path.getsize(topic("crashes/0")) > size

    make_topic("crashes", 1, "key.index=true")
    with Child(replace_values) as writer:
        for _ in range(6):
            wait_until(has_grown(os.path.getsize(topic("crashes/0")) + 2000))
            crash()
        run("touch", CASE_DIR + "/stop")
        wanted = [b"%d" % n + b"." * 500 for n in range(writer.result())]
    assert wanted == read("crashes/keys/k/all").splitlines()


def check_crashed_listing():
    keys = [f"k{n:04}" for n in range(3000)]
    make_topic("list", 2, "key.index=true")
    append("list/all.json", "".join('{"key":"%s","value":"v"}\n' % key for key in keys).encode())
    with (os.scandir(topic("list/keys")) as listing,
          open(topic("list/keys/%k%/values@earliest.json"), "rb") as values):
        for n, key in enumerate(keys):
            assert_eq([key] * 2, [next(listing).name, json.loads(values.readline())["key"]])
            if n % 1400 == 0:
                crash()
        assert_eq([], list(listing))
        run(TOPICFS, "reload", MNT, cwd="/")
        append("list/keys/knew/all", b"x\n")
        assert_eq("knew", json.loads(values.readline())["key"])


allow_log("killed by signal 9")
with Broker("--set", "trash.retention.ms=0") as broker:
    check_changed_topic()
    check_idle_followers()
    check_crashed_writes()
    check_crashed_listing()
    make_topic("t", 1, "key.index=true")
    append("t/keys/v/all", b"old\n")
    watcher = Watcher(topic(KEY + "/all"))
    with (opened(topic(KEY + "/all@0"), os.O_WRONLY) as writer,
          opened(topic(KEY + "/all@latest"), os.O_RDONLY) as reader,
          opened(topic("t/keys/v/value"), os.O_RDONLY) as value,
          opened(topic("t/keys/unused"), os.O_RDONLY) as directory):
        for step in look_up_many, crash, lambda: run(TOPICFS, "reload", MNT, cwd="/"), crash:
            append("t/keys/v/all", b"newer\n")
            step()
            watcher.take()
            os.write(writer, b"x\n")
            assert_eq(b"x\n", os.read(reader, 99))
            watcher.wait()
            assert_eq((4, b"old\n"), (os.fstat(value).st_size, os.pread(value, 99, 0)))
            assert_eq(["all"], os.listdir(directory))
