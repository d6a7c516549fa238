#!/usr/bin/env python3
# flags: slow timeout=120
# Callers in the broker's PID namespace or in a child of it are recognized, even if /proc belongs to
# another namespace. Callers outside it are never taken for one another, gain nothing from unknown
# groups, and get error messages that name the cause.
import ctypes
import fcntl
import threading

from three import *
from waits import pidfd_open
from web import Web

libc = ctypes.CDLL(None, use_errno=True)
CLONE_NEWPID = 0x20000000
UNSHARE = ("unshare", "--pid", "--fork", "--kill-child")
CAUSE = "outside the PID namespace .*hostPID.*--pid=host"
USER, TEAM = 1002, 4444

if os.geteuid() or run(*UNSHARE, "true", cwd="/", status=None)[0]:
    skip("needs permission to create PID namespaces")


def in_namespace(parent, call, *args):
    """Makes the call in the PID namespace of the process `parent`, or in a new one if that is
    None."""
    def enter():
        if parent:
            with opened(f"/proc/{parent}/ns/pid", os.O_RDONLY) as fd:
                assert_eq(0, libc.setns(fd, CLONE_NEWPID))
        else:
            assert_eq(0, libc.unshare(CLONE_NEWPID))
        return Child(call, *args).result(30)
    return Child(enter).result(30)


def write(path, text):
    with opened(path, os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, text.encode())


def text_of(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def assert_explained(mnt, name, call, *args):
    assert_errno(name, call, *args)
    last = text_of(mnt + "/errors").splitlines()[-1]
    assert re.search(f" {name} uid=\\d+ pid=0 tid=0 .*{CAUSE}", last), last


def prepare(mnt, name):
    """Creates a topic with one record, a group and a transactional id, and returns their paths."""
    paths = [f"{mnt}/{kind}/{name}" for kind in ("topics", "groups", "transactions")]
    for path in paths:
        os.mkdir(path)
    write(paths[1] + "/config", "commit=manual\n")
    write(paths[0] + "/0", "one\n")
    return paths


def check_visible(mnt, name):
    topic_dir, group_dir, tx = prepare(mnt, name)
    with opened(tx + "/control", os.O_RDWR) as control:
        os.write(control, b"begin\n")
        Child(write, f"{tx}/topics/{name}/0", "child\n").result()
        os.write(control, b"commit\n")
    wait_until(lambda: text_of(topic_dir + "/0") == "one\nchild\n")
    with opened(f"{group_dir}/topics/{name}", os.O_RDONLY) as stream:
        os.read(stream, 100)
        assert_eq([text_of("/proc/self/comm").strip()],
                  [m["client_id"] for m in json.loads(text_of(group_dir + "/state"))["members"]])
        write(group_dir + "/seek", f"{name} 0 0\n")
        assert_errno("ENOENT", Child(text_of, group_dir + "/members/self").result)
        # Before Linux 6.9, a thread cannot be found in the /proc of another namespace.
        if has_thread_pidfds:
            found = []
            thread = threading.Thread(
                target=lambda: found.append(text_of(group_dir + "/members/self")))
            thread.start()
            thread.join()
            assert found, "a thread belongs to its process's member"


def check_hidden_transaction(mnt, name, tx):
    with opened(tx + "/control", os.O_RDWR) as control:
        session = int(os.read(control, 100))
        os.write(control, b"begin\n")
        assert_explained(mnt, "ESTALE", write, f"{tx}/topics/{name}/0", "lost\n")
        assert f"use transactions/ID@{session}/ instead" in text_of(mnt + "/errors")
        write(f"{tx}@{session}/topics/{name}/0", "paid\n")
        os.write(control, b"commit\n")
    wait_until(lambda: text_of(f"{mnt}/topics/{name}/0") == "one\npaid\n")


def check_hidden_lines(mnt, name):
    """A line needs no newline, and the next command already sees its effect."""
    for i in range(10):
        run(f"""exec 3>>cluster/control; printf 'create {name}{i}' >&3
                printf ' retention.ms=-1' >&3; exec 3>&-
                printf hello >>topics/{name}{i}/0""", cwd=mnt)
        assert "retention.ms=-1\n" in text_of(f"{mnt}/topics/{name}{i}/config")
        wait_until(lambda i=i: text_of(f"{mnt}/topics/{name}{i}/0") == "hello\n")


def check_hidden(mnt, name):
    topic_dir, group_dir, tx = prepare(mnt, name)
    check_hidden_lines(mnt, name)
    check_hidden_transaction(mnt, name, tx)
    with opened(f"{group_dir}/topics/{name}", os.O_RDONLY) as stream:
        assert_eq(b"one\npaid\n", os.read(stream, 100))
        assert_explained(mnt, "ENOENT", text_of, group_dir + "/members/self")
        assert_explained(mnt, "EBUSY", write, group_dir + "/seek", f"{name} 0 0\n")
        write(group_dir + "/commit", f"{name} 0 2\n")
        assert_explained(mnt, "ESTALE", write, group_dir + "/commit", f"{name} 0 1\n")
        now = json.loads(text_of(group_dir + "/state"))
        write(group_dir + "/commit", f"member={now['members'][0]['member_id']} "
                                     f"generation={now['generation']} {name} 0 1\n")

    def lock():
        with opened(topic_dir + "/0", os.O_WRONLY | os.O_APPEND) as other:
            fcntl.lockf(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
    with opened(topic_dir + "/0", os.O_WRONLY | os.O_APPEND) as fd:
        fcntl.lockf(fd, fcntl.LOCK_EX)
        assert_errno("EAGAIN", Child(lock).result)
    assert_errno("EPERM", os.unlink, topic_dir + "/0")
    assert_explained(mnt, "ENOTEMPTY", os.rmdir, topic_dir)


def join_as_user(mnt, name, groups, is_explained=False):
    """Returns whether the user can read the topic through a group. Only the broker checks that."""
    os.setgroups(groups)
    os.setgid(USER)
    os.setuid(USER)
    try:
        with opened(f"{mnt}/groups/{name}/topics/{name}", os.O_RDONLY):
            return True
    except PermissionError:
        assert_eq(is_explained, bool(re.search(CAUSE, text_of(mnt + "/errors").splitlines()[-1])))
        return False


def check_permissions(mnt, name, inside):
    topic_dir, group_dir, _ = prepare(mnt, name)
    os.chmod(group_dir, 0o777)
    os.chown(topic_dir, 0, TEAM)
    for mode, of_team, of_others in (0o750, True, False), (0o705, False, True), (0o755, True, True):
        os.chmod(topic_dir, mode)
        assert_eq(of_team, in_namespace(inside, join_as_user, mnt, name, [TEAM]), f"{mode:o}")
        assert_eq(of_others, in_namespace(inside, join_as_user, mnt, name, []), f"{mode:o}")
        assert_eq(of_team and of_others, Child(join_as_user, mnt, name, [TEAM], True).result(),
                  f"{mode:o}, hidden")


def check_schema():
    """A child that closes its copy of the descriptor does not register half a schema."""
    first, second = b'syntax = "proto3";\nmessage A { int32 a = 1; }\n', b"message B {}\n"
    os.mkdir(MNT + "/schemas/s")
    with opened(MNT + "/schemas/s/1.proto", os.O_WRONLY | os.O_CREAT) as fd:
        os.write(fd, first)
        Child(os.close, fd).result()
        os.write(fd, second)
    assert "message B" in text_of(MNT + "/schemas/s/1")


def check_gateway(name, is_hidden, **where):
    with Web(**where) as web:
        def detail(setting):
            return web.ask("PATCH", f"topics/{name}", {"config": {setting: 1}}).json["detail"]

        assert "did you mean" in detail("retention.m")
        # If the first line is still recent, a hidden gateway cannot tell which one is its own.
        second = detail("segment.byte")
        assert "segment.bytes" in second or (is_hidden and "PID namespace" in second), second
        got = web.get(f"topics/{name}/messages?group_id=http-{name}&client_id=w").json
        assert_eq("one", got["messages"][0]["value"])


class Contained:
    """Runs a broker or a client-only mount in its own PID namespace, with the host's /proc."""

    def __init__(self, node):
        self.node = node
        node.argv = [*UNSHARE, *node.argv]

    def __enter__(self):
        self.node.start()
        self.node.wait_ready()
        return self.node.pid

    def __exit__(self, kind, value, trace):
        os.kill(self.node.pid, signal.SIGTERM)
        assert_eq(0, self.node.process.wait(STOP_S))


def check_single():
    node = Node(1, "1@127.0.0.1:0", ())
    node.mnt, node.argv = MNT, [TOPICFS, "broker", "--mount", MNT, "--data", DATA]
    with Contained(node) as inside:
        check_hidden(MNT, "hidden")
        in_namespace(inside, check_visible, MNT, "same")
        in_namespace(inside, in_namespace, None, check_visible, MNT, "child")
        check_permissions(MNT, "guarded", inside)
        check_schema()
        check_gateway("hidden", True)
    with Broker():
        in_namespace(None, check_visible, MNT, "below")
        in_namespace(None, check_gateway, "below", False)


def check_cluster():
    # These node IDs are equal modulo the number of ranges for other mounts' process IDs.
    numbers = (1, 512, 1023)
    with Cluster(nodes=numbers, listed=numbers) as cluster:
        web = Mount("web", [node.port for node in cluster])
        with Contained(web) as inside:
            check_hidden(web.mnt, "hidden")
            in_namespace(inside, check_visible, web.mnt, "same")
            check_permissions(web.mnt, "guarded", inside)
        cluster.converge()
        for node in cluster:
            assert "pid=0" not in text_of(node.path("errors")), "the line belongs to the mount"
            with opened(node.path("groups/same/topics/same"), os.O_RDONLY):
                found = [n for n in cluster if os.path.exists(n.path("groups/same/members/self"))]
                assert_eq([node], found, "the mounts on which this process ID is a member")


try:
    os.close(pidfd_open(os.getpid(), os.O_EXCL))
    has_thread_pidfds = True
except OSError:
    has_thread_pidfds = False
check_single()
check_cluster()
