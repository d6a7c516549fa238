#!/usr/bin/env python3
# flags: slow timeout=180
# The broker is killed in a chosen system call: before it stores an append, before it acknowledges
# it, or during a read, a sync or a metadata change. Each client call takes effect exactly once, and
# none fails.
import random
from t import *

SEED = int(os.environ.get("TOPICFS_SEED", "0")) or int.from_bytes(os.urandom(3), "little")
# The system calls to kill the broker in, and the highest call number for each kind.
CALLS = (("write", 30), ("write", 30), ("writev", 20), ("pwrite64,pwritev,pwritev2", 30),
         ("read", 60), ("splice", 3), ("io_uring_enter", 6), ("openat", 10), ("mkdir,mkdirat", 2),
         ("unlink,unlinkat,rename,renameat,renameat2", 4), ("fallocate,ftruncate", 6))


def kill_within(broker, calls, n):
    """Attaches strace to kill the broker in the n-th call. strace exits with the broker."""
    os.statvfs(MNT)  # The previous kill may have come after the last call.
    killer = subprocess.Popen(
        ["strace", "-f", "-o", "/dev/null", "-p", str(broker.pid), "-e", f"trace={calls}", "-e",
         f"inject={calls}:signal=KILL:when={n}"], stderr=subprocess.PIPE)
    assert b"attached" in killer.stderr.readline()
    return killer


def work(turn, step):
    """Makes one call of each kind. Returns the lines written."""
    line = b"turn %d step %d" % (turn, step)
    name = f"new-{turn}-{step}"
    assert_eq(len(line) + 1, os.write(whole, line + b"\n"))
    os.write(half, b"half of ")
    assert_eq(len(line) + 1, os.write(half, line + b"\n"))
    json_line = b'{"value":"json %s"}\n' % line
    assert_eq(len(json_line), os.write(by_json, json_line))
    append("t/by-key/k", b"key " + line)
    os.fsync(whole)
    assert_eq(9, os.write(synced, b"%04d %03d\n" % (turn, step)))
    os.mkdir(topic(name))
    configure(name, "retention.ms=5000")
    append(name + "/0", b"x" * 50000 + b"\n")
    assert_eq(50001, len(read(name + "/0")))
    os.rmdir(topic(name))
    return [line, b"half of " + line, b"json " + line, b"key " + line, b"%04d %03d" % (turn, step)]


if os.geteuid() or not any(os.access(d + "/strace", os.X_OK) for d in os.get_exec_path()):
    skip("strace cannot be attached here")
print("seed", SEED)
rng = random.Random(SEED)
lines, killed = [], 0
with Broker("--set", "log.segment.bytes=4096") as broker:
    make_topic("t")
    whole, half, by_json = (os.open(topic("t/" + f), os.O_WRONLY | os.O_APPEND)
                            for f in ("0", "0", "all.json"))
    synced = os.open(topic("t/0"), os.O_WRONLY | os.O_APPEND | os.O_SYNC)
    for turn in range(3 * len(CALLS)):
        calls, most = CALLS[turn % len(CALLS)]
        with kill_within(broker, calls, rng.randrange(1, most + 1)) as killer:
            for step in range(6):
                lines += work(turn, step)
                if killer.poll() is not None:
                    killed += 1
                    break
            killer.terminate()
    assert_eq(lines, read("t/0").splitlines())
    assert_eq(["t"], [name for name in os.listdir(topic("")) if not name.startswith("__")])
    for fd in (whole, half, by_json, synced):
        os.close(fd)
print(killed, "kills")
assert killed > len(CALLS), "it was hardly ever killed"
