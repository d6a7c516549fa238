"""The systems under test. Each is a mount point, the program that serves it, and the files that a
benchmark run uses on it."""
import ctypes
import os
import re
import signal
import site
import subprocess
import sys
import time

site.addsitedir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))
from waits import Changes  # noqa: E402  pylint: disable=wrong-import-position

TOUCH_LIMIT_S = 30
READY_LIMIT_S = 30


MOUNTS = []  # every possible mount, so that a call that hangs can abort its mount


class Failed(Exception):
    """A run produced no result. The message gives the reason."""


def die_with_parent():
    """Call this in a child. The child gets SIGTERM when this program exits for any reason."""
    ctypes.CDLL(None).prctl(1, signal.SIGTERM)


def log(text):
    print(text, file=sys.stderr, flush=True)


class Mount:
    """A program that serves a mount point. The methods start it, stop it and unmount it."""

    def __init__(self, argv, mount_dir, log_path):
        self.argv, self.dir, self.log_path = argv, mount_dir, log_path
        self.proc = None

    def start(self):
        self.spawn()
        self.wait_ready()

    def spawn(self):
        unmount(self.dir)  # a killed run may have left its mount
        os.makedirs(self.dir, exist_ok=True)
        with open(self.log_path, "ab") as out:
            self.proc = subprocess.Popen(self.argv, stdin=subprocess.DEVNULL, stdout=out,
                                         stderr=out, start_new_session=True,
                                         preexec_fn=die_with_parent)

    def wait_ready(self):
        """Waits for the mount to appear. The program mounts only when it is ready to serve."""
        limit = time.monotonic() + READY_LIMIT_S
        with Changes() as changes:
            while self.alive() and time.monotonic() < limit:
                if mount_minor(self.dir) is not None:
                    return
                changes.wait([self.proc.pid], limit - time.monotonic())
        self.stop()
        raise Failed("%s is not ready: %s" % (os.path.basename(self.argv[0]), self.last_words()))

    def alive(self):
        return self.proc is not None and self.proc.poll() is None

    def last_words(self):
        with open(self.log_path, errors="replace") as text:
            return (text.read().strip().splitlines() or ["no output"])[-1][:200]

    def pids(self):
        """Returns the pids of the program and its child, because a broker is two processes."""
        pid = self.proc.pid
        with open("/proc/%d/task/%d/children" % (pid, pid)) as children:
            return [pid, *map(int, children.read().split())]

    def place(self, cpus):
        for task in [task for pid in self.pids() for task in os.listdir("/proc/%d/task" % pid)]:
            try:
                os.sched_setaffinity(int(task), cpus)
            except ProcessLookupError:
                continue  # the thread has exited

    def rss_kib(self):
        rss = 0
        for pid in self.pids():
            with open("/proc/%d/status" % pid) as status:
                rss += next(int(line.split()[1]) for line in status if line.startswith("VmRSS:"))
        return rss

    def abort(self):
        """Aborts every request that is blocked in the mount, so that the callers can exit."""
        minor = mount_minor(self.dir)
        try:
            with open("/sys/fs/fuse/connections/%s/abort" % minor, "w") as control:
                control.write("1")
        except OSError:
            log("bench: no fusectl: %s is killed" % os.path.basename(self.argv[0]))
        if self.alive():
            self.proc.kill()
            self.proc.wait()
        unmount(self.dir)

    def stop(self):
        if self.alive():
            self.proc.terminate()
            try:
                self.proc.wait(8)
            except subprocess.TimeoutExpired:
                self.abort()
        unmount(self.dir)


def mounts_below(path):
    """Returns the mounts at or below path as [(path, minor device, is FUSE)], deepest first."""
    path = os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))
    found = []
    with open("/proc/self/mountinfo", errors="surrogateescape") as table:
        for line in table:
            field = line.split(" ")
            # The kernel escapes spaces, tabs, newlines and backslashes in the path as octal.
            where = re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), field[4])
            if where == path or where.startswith(path + "/"):
                found.append((where, int(field[2].split(":")[1]), " - fuse" in line))
    return sorted(found, reverse=True)


def mount_minor(path):
    """Returns the minor device number of the FUSE mount at path, or None if there is none."""
    base = os.path.basename(path)
    return next((minor for where, minor, fuse in mounts_below(path)
                 if fuse and os.path.basename(where) == base), None)


def unmount(path):
    while mount_minor(path) is not None:
        argv = ["umount", "-l", path] if os.geteuid() == 0 else ["fusermount3", "-uz", path]
        if subprocess.run(argv, check=False).returncode != 0:
            log("bench: the mount %s is left" % path)
            return


def call(argv, limit_s):
    """Runs a child process that accesses mounts. Returns its stdout, or raises Failed."""
    proc = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, start_new_session=True, text=True,
                            preexec_fn=die_with_parent)
    try:
        out, err = proc.communicate(timeout=limit_s)
    except BaseException as why:
        # A child that is blocked in a mount exits at SIGKILL only if the mount releases it. A mount
        # that blocked one child for this long is also useless for the next child.
        late = isinstance(why, subprocess.TimeoutExpired)
        os.killpg(proc.pid, signal.SIGKILL)
        for mount in MOUNTS:
            if late and any(word.startswith(mount.dir + "/") for word in argv):
                mount.abort()
        try:
            proc.wait(5)
        except subprocess.TimeoutExpired:
            log("bench: %s does not end yet" % argv[0])
        if late:
            raise Failed("no end after %d s: %s" % (limit_s, argv[0])) from None
        raise
    return proc.returncode, out, err


def touch(argv):
    code, _, err = call(argv, TOUCH_LIMIT_S)
    if code != 0:
        raise Failed((err.strip().splitlines() or ["%s: exit %d" % (argv[0], code)])[-1])


class Side:
    """One file system under test. `fresh` returns a path pattern, and `drop` removes its files."""

    def __init__(self, bench, name):
        self.bench, self.name = bench, name
        self.serial = 0

    def next_name(self):
        self.serial += 1
        return "r%d-" % self.serial

    def check(self):
        pass


class Native(Side):
    def fresh(self, files=1):
        base = os.path.join(self.bench.native_dir, self.next_name())
        for i in range(files):
            open(base + str(i), "w").close()
        return base + "{}"

    def drop(self, pattern, files=1):
        for i in range(files):
            os.unlink(pattern.replace("{}", str(i)))


class Reference(Side):
    def __init__(self, bench, name, mount, backing):
        super().__init__(bench, name)
        self.mount, self.backing = mount, backing

    def check(self):
        if not self.mount.alive():
            unmount(self.mount.dir)
            self.mount.start()

    def fresh(self, files=1):
        name = self.next_name()
        for i in range(files) if self.backing else ():
            open(os.path.join(self.backing, name + str(i)), "w").close()
        return os.path.join(self.mount.dir, name + "{}")

    def drop(self, pattern, files=1):
        if self.mount.alive():
            touch(["rm", "-f"] + [pattern.replace("{}", str(i)) for i in range(files)])


class Topicfs(Side):
    def __init__(self, bench, name, mount, data_name="data"):
        super().__init__(bench, name)
        self.mount = mount
        self.data_dirs = [bench.sub(data_name)]
        self.absent = None  # the reason, if there is no broker to measure
        self.kept = False
        if not os.access(mount.argv[0], os.X_OK):
            self.absent = "%s is not built" % mount.argv[0]

    def check(self):
        """Starts or restarts the broker. If it crashed, a benchmark has already failed for that."""
        if self.absent:
            raise Failed(self.absent)
        if self.mount.alive():
            return
        if self.mount.proc is not None:
            log("bench: the broker ended (exit %s): %s; it is started again" %
                (self.mount.proc.returncode, self.mount.last_words()))
        unmount(self.mount.dir)
        try:
            self.mount.start()
        except Failed as why:
            self.absent = str(why)
            raise

    def fresh(self, files=1):
        topic = os.path.join(self.mount.dir, "topics", "bench-" + self.next_name() + "x")
        touch(["mkdir", topic])
        settings = f"num.partitions={files}\n" * (files > 1) + "sync=false\n" * self.bench.opts_out
        if settings:
            touch(["sh", "-c", 'printf %s "$2" > "$1"', "sh", os.path.join(topic, "config"),
                   settings])
        return os.path.join(topic, "{}")

    def drop(self, pattern, files=1):
        """Deletes the topic. A failure does not affect the results, but is reported once. The
        broker removes the files in the background, so wait for that, or it would slow down the next
        measurement."""
        if not self.mount.alive():
            return
        try:
            touch(["rmdir", os.path.dirname(pattern)])
            self.wait_removed()
        except Failed as why:
            if not self.kept:
                self.bench.notes.append("topics are not deleted after a run: %s" % why)
            self.kept = True

    def wait_removed(self):
        limit = time.monotonic() + TOUCH_LIMIT_S
        with Changes() as changes:
            while any(name.endswith(".gone") for data in self.data_dirs
                      for name in os.listdir(data)):
                if not self.mount.alive() or time.monotonic() > limit:
                    raise Failed("the files of a deleted topic are still there")
                changes.wait([self.mount.proc.pid], 0.002)
