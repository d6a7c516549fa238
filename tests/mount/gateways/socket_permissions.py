#!/usr/bin/env python3
# The broker checks the permissions of socket clients as the kernel does on the mount. Every user
# tries every operation on every path in both ways, and the results must be equal. Only root and the
# broker's user may name another user.
import errno
import os
import stat

import files_wire as w
from logins import set_logins
from t import (
    CASE_DIR,
    MNT,
    Broker,
    Child,
    assert_eq,
    assert_errno,
    make_group,
    make_topic,
    skip,
)

if os.geteuid():
    skip("only root has other users")
os.chmod(CASE_DIR, 0o755)
os.umask(0)
SOCKET = CASE_DIR + "/socket"
OWNER, TEAM, OTHER_TEAM = 1001, 2001, 2002
USERS = {
    "root": (0, 0, []),
    "owner": (OWNER, 3001, [OTHER_TEAM]),
    "primary group": (1002, TEAM, []),
    "supplementary group": (1003, 3003, [*range(20000, 20300), TEAM]),
    "other": (1004, 3004, [OTHER_TEAM]),
}
# The owner of a topic of mode 077 has fewer permissions than everyone else.
MODES = (0o700, 0o750, 0o730, 0o760, 0o755, 0o077, 0o777)
PATHS = ["", "topics", "topics/none", "topics/none/0", "cluster/control", "metrics", "metrics/x",
         "metrics/", "topics/" + "x" * 256, "groups/g", "groups/g/join", "groups/g/commit",
         "groups/g/state", "schemas/s", "schemas/s/1",
         *(f"topics/{mode:o}{name}" for mode in MODES
           for name in ("", "/0", "/config", "/status", "/new", "/by-key/k"))]
OPENS = {"read": os.O_RDONLY, "write": os.O_WRONLY, "update": os.O_RDWR, "path": os.O_PATH,
         "truncate": os.O_RDONLY | os.O_TRUNC, "create": os.O_WRONLY | os.O_CREAT,
         "create new": os.O_WRONLY | os.O_CREAT | os.O_EXCL,
         "directory": os.O_RDONLY | os.O_DIRECTORY}
CHOWNS = ((-1, -1), (OWNER, -1), (1004, -1), (-1, TEAM), (-1, OTHER_TEAM), (-1, 2003))


def on_mount(path):
    return f"{MNT}/{path}" if path else MNT


class Kernel:
    @staticmethod
    def open(path, flags):
        os.close(os.open(on_mount(path), flags, 0o666))

    @staticmethod
    def access(path, mode):
        os.stat(on_mount(path))  # os.access() hides the errno
        if not os.access(on_mount(path), mode):
            raise OSError(errno.EACCES, "")

    @staticmethod
    def stat(path):
        st = os.stat(on_mount(path))
        return st.st_mode, st.st_uid, st.st_gid

    @staticmethod
    def list(path):
        return sorted(os.listdir(on_mount(path)))

    @staticmethod
    def change(name, path, *args):
        getattr(os, name)(on_mount(path), *args)


class Socket:
    def __init__(self, user=None):
        self.files = w.Files(SOCKET, user)

    def open(self, path, flags):
        self.files.ask(w.OPEN, path, flags=flags, mode=0o666)
        self.files.ask(w.CLOSE)

    def access(self, path, mode):
        self.files.ask(w.ACCESS, path, mode=mode)

    def stat(self, path):
        return self.files.ask(w.STAT, path)[1:4]

    def list(self, path):
        return sorted(self.files.ask(w.LIST, path).data.decode().split("\0")[:-1])

    def change(self, name, path, *args):
        fields = dict(zip(("uid", "gid") if name == "chown" else ("mode",), args))
        self.files.ask(getattr(w, name.upper()), path, **fields)


def result(call, *args):
    try:
        return call(*args) or "ok"
    except OSError as e:
        return errno.errorcode[e.errno]


def inspect(via):
    """Tries the operations that change nothing."""
    got = {}
    for path in PATHS:
        for name, flags in OPENS.items():
            if not (flags & os.O_CREAT and path.endswith("/")):
                got[name, path] = result(via.open, path, flags)
        for mode in (os.F_OK, os.R_OK, os.W_OK, os.X_OK, os.R_OK | os.W_OK):
            got[f"access {mode}", path] = result(via.access, path, mode)
        got["stat", path] = result(via.stat, path)
        got["list", path] = result(via.list, path)
    return got


def change(via, prefix):
    """Tries each change on a topic of its own, which prepare() has created."""
    got = {}
    for i, ids in enumerate(CHOWNS):
        path = f"topics/{prefix}{i}"
        got["chown", ids] = result(via.change, "chown", path, *ids), via.stat(path)
    path = f"topics/{prefix}0"
    got["chmod"] = result(via.change, "chmod", path, 0o750), via.stat(path)
    got["sticky"] = result(via.change, "rmdir", path)
    path = f"topics/{prefix}new"
    got["mkdir"] = result(via.change, "mkdir", path, 0o751), via.stat(path)
    got["rmdir"] = result(via.change, "rmdir", path)
    for path in ("topics", "cluster/x", "metrics", "topics/700/x", "topics/755/x", "topics/755/0",
                 "topics/777/0", "topics/777/by-key", "topics/777/x"):
        for name, *args in (("mkdir", 0o777), ("rmdir",), ("unlink",), ("chmod", 0o600)):
            got[name, path] = result(via.change, name, path, *args)
    return got


def give_away(path, mode):
    os.chown(on_mount(path), OWNER, TEAM)
    os.chmod(on_mount(path), mode)


def prepare(prefix):
    for i in range(len(CHOWNS)):
        make_topic(f"{prefix}{i}")
        give_away(f"topics/{prefix}{i}", 0o777)


def run_as(user, call):
    def become():
        os.setgroups(user[2])
        os.setresgid(*[user[1]] * 3)
        os.setresuid(*[user[0]] * 3)
        return call()
    with Child(become) as child:
        return child.result(40)


def assert_same(wanted, got, what):
    assert_eq({}, {k: (wanted[k], got[k]) for k in wanted if wanted[k] != got[k]}, what)


with Broker("--socket", SOCKET):
    set_logins("open")
    for mode in MODES:
        make_topic(f"{mode:o}")
        give_away(f"topics/{mode:o}", mode)
    make_group("g")
    give_away("groups/g", 0o750)
    os.mkdir(MNT + "/schemas/s")
    with open(MNT + "/schemas/s/1", "w", encoding="utf-8") as f:
        f.write("{}\n")
    give_away("schemas/s", 0o750)

    seen = {}
    for name, user in USERS.items():
        seen[name] = run_as(user, lambda: inspect(Kernel))
        assert_same(seen[name], run_as(user, lambda: inspect(Socket())), name)
        assert_same(seen[name], inspect(Socket(user)), f"root as {name}")
    for i, (name, user) in enumerate(USERS.items()):
        prepare(f"k{i}-")
        prepare(f"s{i}-")
        changed = run_as(user, lambda i=i: change(Kernel, f"k{i}-"))
        assert_same(changed, run_as(user, lambda i=i: change(Socket(), f"s{i}-")), name)
        seen[name] |= changed

    # The comparison covers each rule from both sides.
    for name, key, wanted in (
            ("other", ("read", "topics/750/0"), "EACCES"),
            ("supplementary group", ("read", "topics/750/0"), "ok"),
            ("supplementary group", ("write", "topics/750/0"), "EACCES"),
            ("primary group", ("write", "topics/730/0"), "ok"),
            ("primary group", ("write", "topics/760/0"), "EACCES"),  # no search permission
            ("owner", ("read", "topics/77/0"), "EACCES"),
            ("other", "sticky", "EPERM"),
            ("owner", "sticky", "ok"),
            ("owner", ("chown", (1004, -1)), ("EPERM", (stat.S_IFDIR | 0o777, OWNER, TEAM))),
            ("owner", ("chown", (-1, OTHER_TEAM)),
             ("ok", (stat.S_IFDIR | 0o777, OWNER, OTHER_TEAM)))):
        assert_eq(wanted, seen[name][key], f"{name}, {key}")

    for named in (USERS["root"], USERS["owner"], (1004, 3004, [TEAM])):
        assert_errno("EPERM", run_as, USERS["other"], lambda named=named: Socket(named))
