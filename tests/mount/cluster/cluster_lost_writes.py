#!/usr/bin/env python3
# flags: slow timeout=120
# fsync reports lost writes even if the mount's own process was replaced in the meantime, and
# reports nothing for writes that have survived.
from three import *


def replace_process(node, kills):
    ready_cnt = node.said().count(": ready")
    if kills:
        os.kill(node.pid, signal.SIGKILL)
    else:
        node.reload()
    wait_until(lambda: node.said().count(": ready") > ready_cnt, 30, "the next process is ready")


def make_on_host(name, settings=""):
    cluster[1].append("cluster/control", f"create {name} replication.factor=1 "
                      f"min.insync.replicas=1 {settings}\n".encode())
    cluster[1].append("cluster/control", f"reassign {name} 0 3\n".encode())
    wait_for_host(name)
    path = cluster[1].path(f"topics/{name}/0")
    return stack.enter_context(opened(path, os.O_WRONLY | os.O_APPEND))


def wait_for_host(name):
    wait_until(lambda: {cluster[1].status(name)[0][key] for key in ("leader", "replicas")} == {"3"},
               30, f"broker 3 leads {name}")


def start_host():
    cluster[3].start()
    cluster[3].wait_ready()
    for name in ("lost", "kept", "unsent"):
        wait_for_host(name)


allow_log("signal 9")
with Cluster() as cluster, contextlib.ExitStack() as stack:
    lost, kept = make_on_host("lost"), make_on_host("kept")
    unsent = make_on_host("unsent", "acks=0")
    for is_killed in (False, True):
        for fd in (lost, kept, unsent):
            os.write(fd, b"old\n")
        assert_eq(b"old\n", cluster[1].read("topics/kept/0")[-4:])
        os.fsync(unsent)
        # Going back to a copy of the data directory loses the later write, as a power loss does.
        cluster[3].stop()
        run("cp", "-a", cluster[3].data, CASE_DIR + "/copy", cwd=CASE_DIR)
        start_host()
        os.write(lost, b"new\n")
        cluster[3].stop()
        run("rm", "-r", cluster[3].data, cwd=CASE_DIR)
        os.rename(CASE_DIR + "/copy", cluster[3].data)
        os.write(unsent, b"new\n")
        replace_process(cluster[1], is_killed)
        start_host()

        for name, fd in (("lost", lost), ("unsent", unsent)):
            assert_errno("EIO", os.fsync, fd)
            os.fsync(fd)
            assert b"new" not in cluster[1].read(f"topics/{name}/0")
        os.fsync(kept)
