#!/usr/bin/env python3
# flags: waits
"""An ordinary user's thin mount acts as its login, and keeps all other users out."""

import os
import pwd
import select
import shutil
import stat
import subprocess

from hosts import command, enter_mount_namespace, release_other_cases
from logins import set_logins
from t import (CASE_DIR, DATA, Broker, Child, append, assert_eq, assert_errno, make_topic,
               opened, read, run, skip, sleep_in_mount, topic, wait_until)
from thin import Gateway, ThinMount, token_file
from three import reserved_address
from watchers import Watcher

# fusermount3 requires a user who has a name.
USER = pwd.getpwnam("nobody")
AS_USER = ("setpriv", f"--reuid={USER.pw_uid}", f"--regid={USER.pw_gid}", "--clear-groups")
LOGIN = 1001


def use_private_device():
    """Gives only this case a /dev/fuse that everybody can open, as distributions have it."""
    enter_mount_namespace()
    release_other_cases()
    os.mknod(CASE_DIR + "/fuse", stat.S_IFCHR, os.stat("/dev/fuse").st_rdev)
    os.chmod(CASE_DIR + "/fuse", 0o666)
    command("mount --bind", CASE_DIR + "/fuse", "/dev/fuse")


def as_user(call, *args):
    def switch():
        os.setgid(USER.pw_gid)
        os.setuid(USER.pw_uid)
        return call(*args)

    return Child(switch).result(40)


def start():
    """Node.start() would look at the mount point, which only its user can."""
    with open(mount.log, "ab") as log:
        mount.begin = log.tell()
        mount.process = subprocess.Popen([*AS_USER, *mount.argv], stderr=log)
    mount.wait_ready()


def is_mounted():
    return b"/mnt-own " in run("cat", "/proc/self/mountinfo")


def assert_rejected(reason, *options):
    done = subprocess.run([*AS_USER, *mount.argv, *options], capture_output=True, timeout=30,
                          check=False)
    assert done.returncode == 1 and reason in done.stderr and not is_mounted(), done


def use_files():
    os.mkdir(mount.path("topics/mine"))
    mount.append("topics/mine/0", b"one\ntwo")
    assert_eq(b"one\ntwo\n", run("busybox", "cat", mount.path("topics/mine/all")))
    assert_errno("EACCES", mount.read, "topics/private/0")
    assert_errno("EPERM", os.symlink, "0", mount.path("topics/mine/link"))
    assert b"links are not supported" in mount.read("errors")


def watch():
    files = [Watcher(mount.path("topics/public/" + name)) for name in ("1", "all", "1.json")]
    directory, quiet = (Watcher(mount.path("topics/public" + name)) for name in ("", "/0"))
    for _ in range(2):
        append("public/1", b"through another mount\n")
        assert "0" not in directory.wait("1", "all")
        for watcher in files:
            watcher.wait()
    assert_eq(set(), quiet.take())


def outage():
    """An open file outlasts a missing gateway and a rejected login."""
    token = shutil.copy(token_file(), CASE_DIR + "/token")
    with (ThinMount("root", gateway.url, "--token-file", token) as other,
          opened(other.path("topics/public/0@latest"), os.O_RDONLY | os.O_NONBLOCK) as fd):
        gateway.kill()
        append("public/0", b"meanwhile\n")
        assert_errno("EAGAIN", os.read, fd, 99)
        assert not select.select([fd], [], [], 0)[0]
        shutil.copy(CASE_DIR + "/wrong", token)
        gateway.start()
        assert select.select([fd], [], [], 30)[0]
        os.set_blocking(fd, True)
        assert_errno("EACCES", os.read, fd, 99)
        shutil.copy(token_file(), token)
        wait_until(lambda: os.path.exists(other.path("topics/public")), 30)
        assert_eq(b"meanwhile\n", os.read(fd, 99))


def stop_inside_a_line():
    make_topic("torn")
    with ThinMount("root", gateway.url) as other:
        fd = os.open(other.path("topics/torn/0"), os.O_WRONLY | os.O_APPEND)
        os.write(fd, b"whole\namount=1")
    assert_errno("ENOTCONN", os.close, fd)
    assert_eq(b"whole\n", read("torn/0"))


def power_loss():
    """An older copy of the data directory stands for the loss of unsynced data."""
    make_topic("power")
    with (ThinMount("root", gateway.url) as other,
          opened(other.path("topics/power/0@0,wait=1h"), os.O_RDONLY | os.O_NONBLOCK) as ending,
          opened(other.path("topics/power/0@0"), os.O_RDONLY | os.O_NONBLOCK) as endless):
        fd = os.open(other.path("topics/power/producers/p"), os.O_WRONLY | os.O_APPEND)
        os.write(fd, b"kept\n")
        broker.stop()
        run("cp", "-a", DATA, DATA + ".old", cwd="/")
        # A stream that can end ignores O_NONBLOCK.
        reader = Child(os.read, ending, 99)
        wait_until(lambda: sleep_in_mount(reader.pid))
        assert_errno("EAGAIN", os.read, endless, 99)
        broker.start()
        assert_eq(b"kept\n", reader.result(30))
        os.fsync(fd)
        os.write(fd, b"lost\n")
        broker.stop()
        shutil.rmtree(DATA)
        os.rename(DATA + ".old", DATA)
        broker.start()
        assert_errno("EIO", os.fsync, fd)
        assert_errno("EIO", os.close, fd)


if os.geteuid():
    skip("only root can act as another user")
use_private_device()
os.chmod(CASE_DIR, 0o755)
with Broker("--set", "journal.bytes=1048576") as broker, Gateway() as gateway:
    set_logins("open")
    for name, mode in ("private", 0o700), ("public", 0o777):
        make_topic(name, 2)
        os.chmod(topic(name), mode)
        append(name + "/0", b"old\n")
    mount = ThinMount("own", gateway.url, uid=LOGIN)
    os.mkdir(mount.mnt)
    os.chown(mount.mnt, USER.pw_uid, USER.pw_gid)
    with open(CASE_DIR + "/wrong", "w", encoding="utf-8") as f:
        print("0" * 32, file=f)
    assert_rejected(b"EACCES", "--token-file", CASE_DIR + "/wrong")
    assert_rejected(b"EHOSTUNREACH", "--url", "https://" + reserved_address())

    start()
    as_user(use_files)
    assert_eq((LOGIN, b"one\ntwo\n"), (os.stat(topic("mine")).st_uid, read("mine/0")))
    assert_errno("EACCES", os.listdir, mount.mnt)
    as_user(watch)

    # The next process replaces the mount of a killed one.
    mount.process.kill()
    mount.process.wait()
    start()
    as_user(mount.append, "topics/mine/0", b"unmounted")
    run(*AS_USER, "fusermount3", "-u", mount.mnt)
    assert_eq(0, mount.process.wait(20))
    start()
    mount.stop()
    assert not is_mounted()
    assert_eq(b"one\ntwo\nunmounted\n", read("mine/0"))
    outage()
    stop_inside_a_line()
    power_loss()
