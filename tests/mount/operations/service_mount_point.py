#!/usr/bin/env python3
# Nothing can be written to the paths of a mount while it is unmounted, whether it has stopped or
# crashed. A temporary mount point stays removable, and an ordinary user can mount there again.
import os
import pwd
import shutil
import signal
import stat
import subprocess

from hosts import command, enter_mount_namespace, release_other_cases
from t import CASE_DIR, LOG, TOPICFS, assert_eq, assert_errno, skip, wait_until

# fusermount3 requires a user who has a name.
USER = pwd.getpwnam("nobody")
AS_USER = ("setpriv", f"--reuid={USER.pw_uid}", f"--regid={USER.pw_gid}", "--clear-groups")
AS_ROOT = ()
HOME, BINARY = CASE_DIR + "/home", CASE_DIR + "/topicfs"


def succeeds(who, script: str, path: str) -> bool:
    return not subprocess.run([*who, "sh", "-c", script, path], capture_output=True, timeout=30,
                              check=False).returncode


def is_mounted(mnt: str) -> bool:
    with open("/proc/self/mountinfo", encoding="utf-8") as f:
        return " " + mnt.replace(" ", "\\040") + " " in f.read()


def serve(who, mnt: str, data: str, crashes: bool) -> list[str]:
    """Runs a broker until it has taken a record. Returns the directories of the mount."""
    with open(LOG, "ab") as log:
        broker = subprocess.Popen([*who, BINARY, "broker", "--mount", mnt, "--data", data, "--set",
                                   "journal.bytes=4194304"], stderr=log, start_new_session=True)
    wait_until(lambda: is_mounted(mnt))
    assert succeeds(who, 'mkdir -p "$0/topics/t" && echo x >> "$0/topics/t/0"', mnt)
    names = subprocess.check_output([*who, "sh", "-c", 'cd "$0" && echo */', mnt], text=True)
    if crashes:
        os.killpg(broker.pid, signal.SIGKILL)
        broker.wait()
        assert succeeds(who, 'fusermount3 -uz "$0"', mnt)
        wait_until(lambda: succeeds(AS_ROOT, 'flock -n "$0" true', data))
    else:
        broker.terminate()
        assert_eq(0, broker.wait(30))
    return names.split()


def assert_protected(who, mnt: str, names: list[str]) -> None:
    assert "topics/" in names
    for name in names:
        assert not succeeds(who, 'mkdir -p "$0"', f"{mnt}/{name}t"), name
    assert not succeeds(who, 'echo x >> "$0/topics/t/0" || echo x > "$0/topics"', mnt)
    assert not succeeds(AS_USER, 'echo > "$0/file"', mnt)


if os.geteuid():
    skip("this case needs root")
enter_mount_namespace()
release_other_cases()
os.mknod(CASE_DIR + "/fuse", stat.S_IFCHR, os.stat("/dev/fuse").st_rdev)
os.chmod(CASE_DIR + "/fuse", 0o666)
command("mount --bind", CASE_DIR + "/fuse", "/dev/fuse")
shutil.copy(TOPICFS, BINARY)
os.mkdir(HOME)
os.chown(HOME, USER.pw_uid, USER.pw_gid)

# A temporary directory of an ordinary user, in which root mounts once too.
for crash in True, False:
    assert_protected(AS_USER, HOME + "/mnt", serve(AS_USER, HOME + "/mnt", HOME + "/data", crash))
assert_protected(AS_USER, HOME + "/mnt", serve(AS_ROOT, HOME + "/mnt", CASE_DIR + "/data", False))
assert succeeds(AS_USER, 'rmdir "$0/mnt"', HOME)

# Files that are already there can still be moved away.
assert succeeds(AS_USER, 'mkdir "$0/used" && echo > "$0/used/file"', HOME)
serve(AS_USER, HOME + "/used", HOME + "/data", False)
assert succeeds(AS_USER, 'rm -r "$0/used"', HOME)

# A directory of the system is protected from root too, whichever user mounts there.
os.mkdir(CASE_DIR + "/srv", 0o755)
command("mount --bind", CASE_DIR + "/srv", "/mnt")
os.mkdir("/mnt/own")
os.chown("/mnt/own", USER.pw_uid, USER.pw_gid)
os.mkdir("/mnt/root")
os.symlink("/proc/topicfs-is-not-mounted", "/mnt/root/topics")  # as 0.5.0 has left it
for crash in True, False:
    assert_protected(AS_ROOT, "/mnt/root", serve(AS_ROOT, "/mnt/root", CASE_DIR + "/data", crash))
    assert_protected(AS_ROOT, "/mnt/own", serve(AS_USER, "/mnt/own", HOME + "/data", crash))
    for guarded in "root", "own":
        assert_errno("ELOOP", os.stat, f"/mnt/{guarded}/topics/t/keys/k/value")
with open(LOG, encoding="utf-8") as f:
    assert_eq(1, f.read().count("the mount hides files"))
assert succeeds(AS_ROOT, 'rm -r "$0/root" "$0/own"', "/mnt")
