#!/usr/bin/env python3
# Without ACLs, the broker's permission checks give the same results as the kernel's. The same calls
# run on a mount with default_permissions and on one without, for several modes and callers.
import contextlib
import ctypes
import errno
import os
import shutil
import struct

from t import CASE_DIR, DATA, MNT, Broker, Child, assert_eq, skip

OWNER, GROUP = 1001, 2000
CHOWN, DAC_OVERRIDE, DAC_READ_SEARCH, FOWNER = 1, 2, 4, 8
CLONE_NEWUSER, PR_SET_KEEPCAPS = 0x10000000, 8
# The uid, gid, supplementary groups and capabilities. None: all, in a user namespace of its own.
CALLERS = [
    (OWNER, OWNER, [3000], 0),
    (1002, GROUP, [], 0),
    (1002, 1002, [GROUP], 0),
    (1003, 1003, [], 0),
    (1003, 1003, [], DAC_OVERRIDE),
    (1003, 1003, [], DAC_READ_SEARCH),
    (1003, 1003, [], CHOWN | FOWNER),
    (1003, 1003, [], None),
    (0, 0, [], 0),
    (0, 0, [], CHOWN | DAC_OVERRIDE | FOWNER),
]
MODES = (0o750, 0o637) + (0o705, 0o171, 0o000) * ("TOPICFS_SHORT" not in os.environ)
ROOTS = ("topics", "groups", "schemas", "transactions")
DIRECTORIES = ["topics/{}", "topics/{}/by-key", "groups/{}", "groups/{}/offsets", "schemas/{}"]
DIRECTORIES += ["transactions/{}", "transactions/{}/topics", "topics", "cluster"]
FILES = ["topics/{}/0", "topics/{}/config", "topics/{}/status", "topics/{}/by-key/k"]
FILES += ["groups/{}/commit", "groups/{}/config", "groups/{}/lag", "schemas/{}/1"]
FILES += ["transactions/{}/state", "schemas/@config", "cluster/acls", "metrics"]
libc = ctypes.CDLL(None, use_errno=True)


def become(uid: int, gid: int, groups: list[int], capabilities: int | None) -> None:
    assert not libc.prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0)
    os.setgroups(groups)
    os.setgid(gid)
    os.setuid(uid)
    bits = capabilities or 0
    assert not libc.capset(
        struct.pack("Ii", 0x20080522, 0), struct.pack("6I", bits, bits, *[0] * 4)
    )
    if capabilities is None:
        libc.unshare(CLONE_NEWUSER)  # if this is disabled, the caller is an ordinary user


def outcome(call, *args) -> str:
    try:
        call(*args)
    except OSError as e:
        return errno.errorcode[e.errno]
    return "ok"


def open_once(path: str, flags: int) -> None:
    os.close(os.open(path, flags))


def access(path: str, mask: int) -> None:
    if not os.access(path, mask):
        raise OSError(errno.EACCES, path)


def calls_on(path: str, is_directory: bool) -> list[tuple]:
    calls = [(os.stat,), (os.utime,), (os.utime, (1, 1)), (os.chown, -1, -1)]
    calls += [(open_once, flags) for flags in (os.O_RDONLY, os.O_WRONLY, os.O_RDONLY | os.O_TRUNC)]
    if not is_directory:
        return [*calls, (open_once, os.O_RDWR), (os.truncate, 0), (os.chmod, 0o600)]
    calls += [(os.chdir,), (os.listdir,), (lambda p: os.mkdir(p + "/a/b"),)]
    calls += [
        (lambda p: open_once(p + "/new", os.O_CREAT),),
        (lambda p: os.symlink("x", p + "/l"),),
    ]
    return calls + [(lambda p: os.rename(p + "/status", p + "/x"),)] * path.startswith("topics/")


def try_all(caller: tuple, name: str, mode: int) -> dict[str, str]:
    become(*caller)
    results = {}
    for pattern in DIRECTORIES + FILES:
        path = pattern.format(name)
        calls = calls_on(path, pattern in DIRECTORIES)
        # access() ignores the capabilities of every user but root.
        calls += [(access, mask) for mask in (os.R_OK, os.W_OK, os.X_OK)] * (not caller[3])
        for number, (call, *args) in enumerate(calls):
            key = f"{path} {number} {call.__name__} {args}"
            results[key] = outcome(call, f"{MNT}/{path}", *args)
    # These change nothing, or come last.
    for root in ROOTS:
        for call, *args in ((os.chmod, mode), (os.chown, OWNER, GROUP), (os.chown, -1, 4000)):
            results[f"{root} {call.__name__} {args}"] = outcome(call, f"{MNT}/{root}/{name}", *args)
    results["chgrp"] = outcome(os.chown, f"{MNT}/topics/{name}", -1, 3000)
    results["give away"] = outcome(os.chown, f"{MNT}/groups/{name}", 1009, -1)
    results["unlink a file"] = outcome(os.unlink, f"{MNT}/groups/{name}/lag")
    results["unlink a version"] = outcome(os.unlink, f"{MNT}/schemas/{name}/1")
    for root in ROOTS:
        results["rmdir " + root] = outcome(os.rmdir, f"{MNT}/{root}/{name}")
    return results


def make(name: str, mode: int) -> None:
    os.umask(0)
    os.setegid(GROUP)
    os.seteuid(OWNER)
    for root in ROOTS:
        os.mkdir(f"{MNT}/{root}/{name}", mode)
    os.seteuid(0)
    with open(f"{MNT}/schemas/{name}/1", "w", encoding="utf-8") as f:
        f.write('"string"')


def run_on(kernel_checks: str) -> dict[tuple, str]:
    results = {}
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(DATA)
    with Broker("--set", "mount.kernel.permissions=" + kernel_checks):
        with open("/proc/self/mounts", encoding="utf-8") as mounts:
            (line,) = [each for each in mounts if MNT.replace(" ", "\\040") + " " in each]
        assert_eq(kernel_checks == "true", "default_permissions" in line)
        for number, caller in enumerate(CALLERS):
            for mode in MODES:
                name = f"c{number}-{mode:03o}"
                Child(make, name, mode).result()
                for call, result in Child(try_all, caller, name, mode).result().items():
                    results[name, call] = result
    return results


if os.geteuid():
    skip("needs root")
os.chmod(CASE_DIR, 0o755)
by_kernel, by_broker = run_on("true"), run_on("false")
assert {"ok", "EACCES", "EPERM"} <= set(by_kernel.values())
differences = [(key, r, by_broker[key]) for key, r in by_kernel.items() if r != by_broker[key]]
print(*differences, sep="\n")
assert_eq(0, len(differences), "calls with another result than the kernel's")
