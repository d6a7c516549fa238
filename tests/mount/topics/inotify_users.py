#!/usr/bin/env python3
"""A broker that is not root reports records of another user's private topic, unless the kernel
checks the permissions. It then reports the failure. Its user can run find on the mount."""

import os
import pathlib
import stat
import sys

from t import (CASE_DIR, DATA, MNT, Broker, append, assert_eq, errors_lines, make_group, make_topic,
               run, skip, topic, wait_until)
from watchers import Watcher, inotify_metric

NOBODY, OTHER = 65534, 1234
AS_NOBODY = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups")

if os.geteuid():
    skip("needs root")
if len(sys.argv) == 1:
    os.execvp("unshare", ["unshare", "--mount", sys.executable, sys.argv[0], "inside"])

os.chmod(CASE_DIR, 0o755)
os.mknod(CASE_DIR + "/fuse", stat.S_IFCHR, os.stat("/dev/fuse").st_rdev)
os.chmod(CASE_DIR + "/fuse", 0o666)
pathlib.Path(CASE_DIR, "fuse.conf").write_text("user_allow_other\n", encoding="ascii")
run("mount", "--bind", CASE_DIR + "/fuse", "/dev/fuse", cwd="/")
run("mount", "--bind", CASE_DIR + "/fuse.conf", "/etc/fuse.conf", cwd="/")
for path in MNT, DATA:
    os.makedirs(path, exist_ok=True)
    os.chown(path, NOBODY, NOBODY)


def watch_and_write(name, uid, mode):
    make_topic(name)
    os.chown(topic(name), uid, uid)
    os.chmod(topic(name), mode)
    watchers = Watcher(topic(name + "/0")), Watcher(topic(name))
    append(name + "/0.lines", b"x\n")
    return watchers


def is_reported(name, uid, mode):
    file, directory = watch_and_write(name, uid, mode)
    file.wait()
    directory.wait("0", "all")
    assert_eq(0, inotify_metric("failures_total"))


with Broker("--set", "mount.kernel.permissions=false", under=AS_NOBODY):
    is_reported("own", NOBODY, 0o700)
    make_group("g")
    os.mkdir(MNT + "/transactions/x")
    assert b"__consumer_offsets/0" in run(*AS_NOBODY, "find", MNT, "-ls", cwd="/")
    is_reported("private", OTHER, 0o700)
    assert_eq([], errors_lines())

with Broker("--set", "mount.kernel.permissions=true", under=AS_NOBODY):
    run(*AS_NOBODY, "find", topic("__consumer_offsets"), "-ls", cwd="/")
    is_reported("own-checked", NOBODY, 0o700)
    watch_and_write("public", OTHER, 0o755)[1].wait("0", "all")
    wait_until(lambda: errors_lines("EPERM.*denied an inotify event"))

with Broker("--set", "mount.kernel.permissions=true"):
    is_reported("private-checked", OTHER, 0o700)
