#!/usr/bin/env python3
# flags: slow
# A topic that is deleted while there is no descriptor left is gone, though its directories cannot
# be looked at then; one that is made again under its name is as good as any, and has nothing of it.
import resource
from t import *


def limit(pid, count):
    _, most = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (count, most))


def is_deleted(name):
    """If the broker opens a log in the background meanwhile, it closes the metadata log to get a
    descriptor. The deletion is then rejected, until another change has reopened that log."""
    try:
        os.rmdir(topic(name))
        return True
    except OSError as e:
        assert_eq(errno.EMFILE, e.errno)
    limit(broker.pid, 4096)
    os.chmod(topic(name), os.stat(topic(name)).st_mode & 0o777 ^ 1)
    limit(broker.pid, 3)
    return False


allow_log("EMFILE")
# The trash would keep the directories, and give the new topics other ones.
with Broker("--set", "trash.retention.ms=0") as broker:
    for name, parts in (("written", 1), ("unopened", 2), ("again", 3)):
        make_topic(name, parts)
        for part in range(parts):
            append(f"{name}/{part}", b"old\n")
    broker.restart()
    append("written/0", b"more\n")
    # The journal is created in the background, which opens and closes descriptors of its own.
    if "o_direct" not in os.environ.get("TOPICFS_REFUSE", ""):
        wait_until(lambda: os.path.getsize(DATA + "/journal"), 60)
    for turn in (b"one\n", b"two\n"):
        limit(broker.pid, 3)
        for name in ("written", "unopened", "again"):
            wait_until(lambda: is_deleted(name))
            assert name not in os.listdir(topic(""))
        limit(broker.pid, 4096)
        for name, parts in (("written", 2), ("unopened", 1), ("again", 3)):
            make_topic(name, parts)
            for part in range(parts):
                assert_eq(b"", read(f"{name}/{part}"))
                append(f"{name}/{part}", turn)
        assert_eq([], [d for d in os.listdir(DATA) if d.endswith(".stray")])
    broker.restart()
    for name, parts in (("written", 2), ("unopened", 1), ("again", 3)):
        for part in range(parts):
            assert_eq(b"two\n", read(f"{name}/{part}"))

    # What nobody takes the place of, the next start removes.
    limit(broker.pid, 3)
    os.rmdir(topic("again"))
    limit(broker.pid, 4096)
    broker.restart()
    wait_until(lambda: not [d for d in os.listdir(DATA) if d.startswith("again")])
    run(TOPICFS, "verify", DATA, status=2)
run(TOPICFS, "verify", DATA, cwd="/")
