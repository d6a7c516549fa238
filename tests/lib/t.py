"""For mount cases in Python: `from t import *`. The runner sets PYTHONPATH so that it is found.

    #!/usr/bin/env python3
    # One sentence: the property.
    from t import *

    with Broker() as broker:
        os.mkdir(topic("t"))
        append("t/0", b"one\\n")
        assert_eq(b"one\\n", read("t/0"))
        assert_errno("EPERM", os.unlink, topic("t/0"))

A broker that runs when its `with` ends is stopped, and must end with 0. What is left of a case that
failed, the runner kills. An exception that ends a thread fails the case.
"""
import contextlib
import errno
import json
import os
import pickle
import re
import select
import signal
import subprocess
import sys
import threading
import time
import traceback

CASE_DIR = os.environ["CASE_DIR"]
TOPICFS = os.environ["TOPICFS"]
LIB = os.environ["LIB"]
MNT = CASE_DIR + "/mnt"
DATA = CASE_DIR + "/data"
LOG = CASE_DIR + "/log"
# The options of every broker under `suite --threads`.
THREADED = ("--set", "io.send.threads=2") if "TOPICFS_THREADED" in os.environ else ()
# Whether MNT is a thin mount (the flag `thin`). All users then act as one login, and a
# reload of the broker is a failover.
IS_THIN = os.environ.get("TOPICFS_FOLLOWER") == "thin"
READY_S = 20
STOP_S = 30  # a shutdown may spend 10 s on the backup alone (remote.shutdown.timeout.ms)


def report_thread(failure):
    """Fails the case with a line in a log, which also works in a forked child."""
    text = "".join(traceback.format_exception(failure.exc_value))
    with open(LOG + ".threads", "a", encoding="utf-8") as log:
        print(f"{text}ERROR in a thread of the case: {failure.exc_value!r}", file=log)


threading.excepthook = report_thread


def fail(sentence):
    raise AssertionError(sentence)


def skip(sentence):
    print(sentence)
    sys.exit(77)


def topic(name):
    return f"{MNT}/topics/{name}"


def read(name):
    """All bytes below topics/, as `cat` gets them."""
    with open(topic(name), "rb", buffering=0) as f:
        return f.readall()


def append(name, what):
    """One write."""
    with opened(topic(name), os.O_WRONLY | os.O_APPEND) as fd:
        assert_eq(len(what), os.write(fd, what), "bytes written")


def make_topic(name, partitions=1, *settings):
    """settings: "segment.bytes=1024" and the like."""
    if partitions != 1 and "key.index=true" in settings:
        line = " ".join(("create", name, f"num.partitions={partitions}", *settings))
        append("../cluster/control", line.encode() + b"\n")
        return
    os.mkdir(topic(name))
    if partitions != 1:
        settings = (f"num.partitions={partitions}", *settings)
    if settings:
        configure(name, *settings)


def configure(name, *settings):
    """Lines of config, in one write."""
    append(name + "/config", "".join(s + "\n" for s in settings).encode())


def group(name):
    return f"{MNT}/groups/{name}"


def make_group(name, *settings):
    """Python reads in blocks, so the group has commit=next-read unless a setting overrides it."""
    os.mkdir(group(name))
    put(name + "/config", "".join(s + "\n" for s in ("commit=next-read", *settings)))


def put(name, what):
    """One write to a file below groups/."""
    with opened(group(name), os.O_WRONLY) as fd:
        assert_eq(len(what.encode()), os.write(fd, what.encode()), "bytes written")


def get(name):
    """The text of a file below groups/."""
    with open(group(name), encoding="utf-8") as f:
        return f.read()


def state(name):
    return json.loads(get(name + "/state"))


def shares(name):
    """What the members hold: {member id: {topic: partitions}}."""
    return {m["member_id"]: m["assignment"] for m in state(name)["members"]}


def committed(name, topic_name, partition=0):
    """The committed offset, or None."""
    text = get(f"{name}/offsets/{topic_name}/{partition}").split()
    return int(text[0]) if text else None


def records(name):
    """What a json file below topics/ holds, as objects."""
    return [json.loads(line) for line in read(name).splitlines()]


def stored(name, partition=0):
    """The bytes of a partition's .data files, in order; without those that go meanwhile."""
    directory = f"{DATA}/{name}-{partition}"
    what = b""
    for file in sorted(f for f in os.listdir(directory) if f.endswith(".data")):
        with contextlib.suppress(FileNotFoundError), open(f"{directory}/{file}", "rb") as f:
            what += f.read()
    return what


def run(*argv, status=0, stdin=b"", cwd=None, limit_s=20, env=None):
    """Runs a program to its end, in topics/; gives its stdout. A single word with blanks is for
    bash. It must end with this status (None: any, and a pair of status and stdout is given)."""
    if len(argv) == 1 and " " in argv[0]:
        argv = ("bash", "-euc", "-o", "pipefail", argv[0])
    done = subprocess.run(argv, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          cwd=cwd or f"{MNT}/topics", timeout=limit_s, check=False,
                          env=os.environ | (env or {}))
    if status is None:
        return done.returncode, done.stdout
    if done.returncode != status:
        fail(f"{argv!r} ended with {done.returncode}: {done.stderr.decode(errors='replace')}")
    return done.stdout


class Child:
    """A process that makes one call: Child(os.read, fd, 10).result() is what it gave, or raises
    what it raised. One that is still there when its `with` ends is killed."""

    def __init__(self, call, *args):
        self.status = None
        read_fd, write_fd = os.pipe()
        self.pid = os.fork()
        if not self.pid:
            os.close(read_fd)
            try:
                done = (True, call(*args))
            except BaseException as e:  # pylint: disable=broad-except
                done = (False, e)
            try:
                os.write(write_fd, pickle.dumps(done))
            except BaseException:  # pylint: disable=broad-except
                traceback.print_exc()
            os._exit(0)
        os.close(write_fd)
        self.pipe = read_fd

    def result(self, limit_s=10):
        if not select.select([self.pipe], [], [], limit_s)[0]:
            fail(f"process {self.pid} gave nothing within {limit_s} s")
        with open(self.pipe, "rb") as f:
            what = f.read()
        self.wait(limit_s)
        if not what:
            fail(f"process {self.pid} ended with status {self.status} without a result")
        ok, value = pickle.loads(what)
        if not ok:
            raise value
        return value

    def kill(self, number=signal.SIGKILL):
        os.kill(self.pid, number)

    def wait(self, limit_s=10):
        """The status of its end, as waitpid gives it."""
        def ended():
            if self.status is None:
                pid, status = os.waitpid(self.pid, os.WNOHANG)
                if pid:
                    self.status = status
            return self.status is not None
        wait_until(ended, limit_s, f"process {self.pid} ends")
        return self.status

    def is_waiting(self):
        return is_waiting(self.pid)

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if self.status is None:
            self.kill()
            self.wait()


def open_paths(pid):
    """Returns what a process has open. The process may close files during the call."""
    paths = []
    for fd in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            paths.append(os.readlink(f"/proc/{pid}/fd/{fd}"))
    return paths


def is_stopped(pid):
    with open(f"/proc/{pid}/stat", encoding="utf-8") as f:
        return f.read().rsplit(")", 1)[1].split()[0] == "T"


def sleep_in_mount(pid):
    """The number of its sleep, where it sleeps in a request to the mount; else None."""
    try:
        with open(f"/proc/{pid}/stat") as f:
            state = f.read().rsplit(")", 1)[1].split()[0]
        with open(f"/proc/{pid}/status") as f:
            number = re.search(r"^voluntary_ctxt_switches:\s*(\d+)", f.read(), re.M)[1]
    except OSError:
        return None
    if state not in "SD":
        return None
    try:
        with open(f"/proc/{pid}/stack") as f:
            return number if "fuse" in f.read() else None
    except OSError:  # Only root is told what it sleeps in.
        return number


def is_waiting(pid):
    """It waits for the answer to a request that has come to the broker, as a reader that waits for
    records does: one that was made after it is answered, and it has slept all the time. What only
    sleeps may have its request in the kernel's queue still, where a signal takes it back."""
    number = sleep_in_mount(pid)
    if number is None:
        return False
    os.statvfs(MNT)
    return sleep_in_mount(pid) == number


def errors_lines(regex=""):
    """The lines of the mount's errors file that match."""
    with open(MNT + "/errors", encoding="utf-8", errors="replace") as f:
        return [line for line in f.read().splitlines() if re.search(regex, line)]


@contextlib.contextmanager
def opened(path, how):
    fd = os.open(path, how)
    try:
        yield fd
    finally:
        os.close(fd)


@contextlib.contextmanager
def logger(path, flags=0):
    """Opens a file that continues after a rejected line, so that its close must fail."""
    fd = os.open(path, os.O_WRONLY | os.O_APPEND | flags)
    yield fd
    assert_errno("EBADMSG", os.close, fd)


def assert_eq(wanted, got, what=""):
    if wanted != got:
        fail(f"{what + ': ' if what else ''}wanted {wanted!r:.300}, got {got!r:.300}")


def assert_errno(name, call, *args):
    """The call fails with this errno. Returns the exception."""
    try:
        result = call(*args)
    except OSError as e:
        assert_eq(name, errno.errorcode.get(e.errno), f"{call.__name__}{args!r:.200}")
        return e
    return fail(f"{call.__name__}{args!r:.200} gave {result!r:.100} and not {name}")


def assert_errors_line(regex):
    """The mount's errors file has a line that matches."""
    with open(MNT + "/errors", encoding="utf-8", errors="replace") as f:
        lines = f.read()
    if not re.search(regex, lines, re.M):
        fail(f"no line of errors matches {regex}: {lines[-500:]}")


def wait_until(condition, limit_s=10, what=""):
    """Looks until condition() is true; returns what it gave."""
    end = time.monotonic() + limit_s
    while True:
        result = condition()
        if result:
            return result
        if time.monotonic() >= end:
            fail(f"not within {limit_s} s: {what or condition}")
        pause()


def pause(seconds=0.005):
    """Between two looks of a loop with a bound."""
    signal.sigtimedwait([], seconds)


def expect_log(regex):
    """A suspicious line of the log that this case causes; it must appear."""
    with open(CASE_DIR + "/expect_log", "a") as f:
        print(regex, file=f)


def allow_log(regex):
    """The same, but it may be absent."""
    with open(CASE_DIR + "/allow_log", "a") as f:
        print(regex, file=f)


def is_mounted():
    with open("/proc/self/mountinfo") as f:
        return any(line.split()[4] == MNT.replace(" ", "\\040") for line in f)


def name_of_process(pid):
    with contextlib.suppress(OSError), open(f"/proc/{pid}/comm") as f:
        return f.read().strip()
    return None


def child_pids(pid, name=None):
    """The children of the main thread, or only those with this name."""
    with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{pid}/children") as f:
        return [int(c) for c in f.read().split() if not name or name_of_process(c) == name]
    return []


def serving(pid):
    """The broker that process pid is, or supervises."""
    helpers = "topicfs-notify", "topicfs-http", "topicfs-kafka"
    return next((c for c in child_pids(pid) if name_of_process(c) not in helpers), pid)


def has_ended(pid):
    """All of its threads, so that it holds nothing any more."""
    try:
        with open(f"/proc/{pid}/stat") as f:
            what = f.read().rsplit(")", 1)[1].split()
        return what[0] in "ZX" and what[17] == "1"
    except OSError:
        return True


def others_ready_cnt():
    """How often the other brokers of tests/lib/follower have become ready."""
    cnt = 0
    for number in 1, 2:
        with contextlib.suppress(FileNotFoundError), open(f"{LOG}.{number}", "rb") as f:
            cnt += len(re.findall(rb": ready(?: |$)", f.read(), re.M))
    return cnt


class Broker:
    """A broker on MNT and DATA that serves. Takes more options of `topicfs broker`, and variables
    of the environment: Broker("--set", "log.segment.bytes=4096", env={...}). `under` is a program
    that runs it, such as strace; stop() and kill() speak to that one."""

    binary = TOPICFS

    def __init__(self, *options, env=None, under=()):
        self.options = options
        self.under = under
        self.env = env or {}
        self.process = None
        self.start()

    @property
    def pid(self):
        """The process that serves: the child of its supervisor, where it has one."""
        return serving(serving(self.process.pid) if IS_THIN else self.process.pid)

    def rss_kib(self):
        with open(f"/proc/{self.pid}/statm") as f:
            return int(f.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") // 1024

    def keeps_what_is_freed(self):
        """An address sanitizer does, to see who uses it all the same."""
        with open(self.binary, "rb") as f:
            return b"__asan_init" in f.read()

    def start(self):
        """Returns when the log says ready."""
        if not os.access("/dev/fuse", os.R_OK | os.W_OK):
            skip("/dev/fuse is not there for this user")
        before = others_ready_cnt()
        with open(LOG, "ab") as log:
            begin = log.tell()
            self.process = subprocess.Popen(
                [*self.under, self.binary, "broker", "--mount", MNT, "--data", DATA, *THREADED,
                 *self.options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=os.environ | self.env)
        wait_until(lambda: self._is_ready(begin), READY_S, "the broker is ready")
        if "TOPICFS_BINARY" in os.environ and not IS_THIN:
            wait_until(lambda: others_ready_cnt() >= before + 2, READY_S, "the others are ready")

    def _is_ready(self, begin):
        with open(LOG, "rb") as f:
            f.seek(begin)
            said = f.read()
        if re.search(rb": ready( |$)", said, re.M):
            return True
        if self.process.poll() is not None:
            fail(f"the broker ended before it was ready: {said.decode(errors='replace')[-500:]}")
        return False

    def stop(self, number=signal.SIGTERM):
        """It must end within 10 s with exit status 0, and unmount."""
        process, self.process = self.process, None
        process.send_signal(number)
        try:
            status = process.wait(STOP_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
            fail(f"the broker did not end within {STOP_S} s")
        assert_eq(0, status, "exit status of the broker")
        if is_mounted():
            fail("the broker left its mount behind")

    def kill(self):
        """SIGKILL. The mount stays behind, and answers ENOTCONN."""
        process, self.process = self.process, None
        pid = serving(process.pid)
        # A thin mount's broker would only stop, and hold the members of its killed client.
        if IS_THIN and pid != process.pid:
            os.kill(pid, signal.SIGKILL)
        process.kill()
        process.wait()
        # Who serves is killed by that, and nobody waits for it.
        wait_until(lambda: pid == process.pid or has_ended(pid), STOP_S, "the broker is gone")

    def restart(self):
        self.stop()
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if self.process and kind is None:
            self.stop()
        elif self.process:
            self.kill()
