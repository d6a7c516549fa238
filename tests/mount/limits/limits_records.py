#!/usr/bin/env python3
# flags: slow timeout=180 repeat=limits
# The limits on records and files hold on three brokers, and what they admit survives failovers.
import glob
import mmap

from limits import *

LARGEST = f"max.message.bytes={64 * MIB}"
STORE = CASE_DIR + "/store"


def has(name: str, content: bytes):
    return lambda node: assert_eq(content, node.read("topics/" + name), name)


def writer(rig: Rig, name: str, make):
    return lambda n: write_all(rig.node.path("topics/" + name), make(n))


@probe("Record, including key and headers")
def record(rig):
    rig.create("record")
    rig.rejects("EINVAL", "max.message.bytes", rig.node.append, "topics/record/config",
                b"max.message.bytes=%d" % (64 * MIB + 1))
    rig.limit(1048588, writer(rig, "record/by-key/key", lambda n: b"v" * (n - 3) + b"\n"),
              "EMSGSIZE", "max.message.bytes")
    return has("record/0", b"v" * 1048585 + b"\n")


@probe("Key in a path below keys/")
def key_path(rig):
    def path(length):
        return "key/keys/%" + ("%2F" * 80 + "+/") * 12 + "%2F" * (length - 960) + "/all"

    rig.create("key", "key.index=true")
    rig.limit(1024, lambda n: rig.node.append("topics/" + path(n), b"v\n"), "ENAMETOOLONG", "1024")
    return has(path(1024), b"v\n")


@probe("Atomic write()", "Atomic writev()")
def atomic(rig):
    """A bad last line rejects an atomic write as a whole, but not the start of a split one."""
    def write(buffers):
        fd = os.open(rig.node.path("topics/atomic/0.json"), os.O_WRONLY | os.O_APPEND)
        try:
            return os.writev(fd, buffers)
        finally:
            with contextlib.suppress(OSError):  # A split write leaves an incomplete line.
                os.close(fd)

    def straddling(cnt):
        memory = mmap.mmap(-1, (cnt + 1) * 4096)
        memory[1:1 + cnt * 4096] = line * (cnt - 1) + bad
        return [memoryview(memory)[1 + i * 4096:1 + (i + 1) * 4096] for i in range(cnt)]

    line, bad = b'{"value":"x"}'.ljust(4095) + b"\n", b"?".ljust(4095) + b"\n"
    rig.create("atomic")
    rig.rejects("EINVAL", "line 255", write, [line * 254 + bad])
    rig.rejects("EINVAL", "line 128", write, straddling(128))
    has_records("atomic", 0)(rig.node)
    cnt = sum(write(buffers) // 4096 for buffers in ([line * 299 + bad], straddling(300)))
    assert cnt >= 255 + 128, cnt
    return has("atomic/0", b"x\n" * cnt)


@probe("Record written as msg, or a write to a control file")
def message(rig):
    rig.create("msg")
    rig.limit(ATOMIC, lambda n: rig.node.append("topics/msg/0.msg", b"m" * n), "EMSGSIZE")
    rig.limit(ATOMIC, lambda n: rig.node.append("topics/msg/config", b"retention.ms=-1".ljust(n)),
              "EMSGSIZE")
    return has("msg/0", b"m" * ATOMIC + b"\n")


@probe("Batch written as batch")
def batch(rig):
    def make(n):
        data = large_batch([b"b" * 1000000, b"b" * (n - 1000083)])
        assert_eq(n, len(data))
        return data

    rig.create("batch")
    rig.limit(1048588 + 64 * KIB, writer(rig, "batch/0.batch", make), "EMSGSIZE")
    return has_records("batch", 2)


@probe("Line written as json or jsonl", "JSON nesting", "Nesting of a value that jsonl embeds")
def json_lines(rig):
    def nested(depth):
        return b'{"a":' * depth + b"1" + b"}" * depth

    def check(node):
        embedded, text = map(json.loads, node.read("topics/json/0@-2..jsonl").splitlines())
        assert_eq((json.loads(nested(127)), nested(128).decode()),
                  (embedded["value"], text["value_text"]))
        has_records("json", 6)(node)

    rig.create("json", "max.message.bytes=2000")
    for name in ("json/0.json", "json/0.jsonl"):
        rig.limit(16000 + 64 * KIB, writer(rig, name, lambda n: b'{"value":1}'.ljust(n) + b"\n"),
                  "EMSGSIZE")
        rig.limit(128, writer(rig, name, lambda n: b'{"value":%s}\n' % nested(n - 1)), "EINVAL")
    rig.node.append("topics/json/0", nested(127) + b"\n" + nested(128) + b"\n")
    return check


@probe("One read from a stream", "Seeking back in a stream, or in a range without a size",
       "Unread acknowledgments per open file")
def streams(rig):
    line = b"s" * 1023 + b"\n"
    rig.create("stream")
    write_all(rig.node.path("topics/stream/0"), line * 8192)
    with opened(rig.node.path("topics/stream/0@0"), os.O_RDONLY) as fd:
        sizes = [len(os.read(fd, 2 * MIB)) for _ in range(6)]
        assert max(sizes) <= ATOMIC, sizes
        assert os.pread(fd, 1, sum(sizes) - MIB)
    with opened(rig.node.path("topics/stream/0@0.json"), os.O_RDONLY) as fd:
        pos = 0
        while pos < 6 * MIB:
            pos += len(os.read(fd, MIB))
        assert os.pread(fd, 1, pos - MIB)
        assert_errno("ESPIPE", os.pread, fd, 1, 1)
    with opened(rig.node.path("topics/stream/0"), os.O_RDWR) as fd:
        os.write(fd, b"\n")
        cnt = MIB // (len(os.read(fd, 200)) + 1)
        os.write(fd, b"\n" * cnt)
        assert_eq(cnt, b"".join(iter(lambda: os.read(fd, MIB), b"")).count(b"\n"))
        os.write(fd, b"\n" * (cnt + 500))
        assert_errno("ESTALE", os.read, fd, MIB)
    return has("stream/0", line * 8192 + b"\n" * (2 * cnt + 501))


@probe("Records of one write for one partition")
def expansion(rig):
    """Each record gets a copy of the key, or of the schema's default values."""
    field = {"name": "s", "type": "string", "default": "d" * 400000}
    register(rig.node, "defaults/1.avro", {"type": "record", "name": "R", "fields": [field]})
    rig.create("expanded", "num.partitions=2")
    rig.create("defaults", "schema=defaults")
    for node in rig.cluster:
        rig.node = node
        rig.rejects("EMSGSIZE", "smaller writes", rig.node.append,
                    "topics/expanded/by-key/" + "k" * 255, b"\n" * (67 * MIB // 280 + 1))
    for cnt, error in ((176, "EMSGSIZE"), (2700, "EMSGSIZE"), (5000, "EBADMSG")):
        rig.rejects(error, "", rig.node.append, "topics/defaults/0.jsonl", b'{"value":{}}\n' * cnt)
    return lambda node: [has_records(name, 0)(node) for name in ("expanded", "defaults")]


@probe("Records of one write for one partition",
       "Line written as json or jsonl", long=True)
def largest_writes(rig):
    rig.create("keys", LARGEST)
    rig.node = rig.follower("keys")
    rig.limit(67 * MIB // 280, writer(rig, "keys/by-key/" + "k" * 255, lambda n: b"\n" * n),
              "EMSGSIZE")
    rig.rejects("EMSGSIZE", "", write_all, rig.node.path("topics/keys/after/1s"),
                b"x" * 20 * ATOMIC + b"\n" * ATOMIC)
    rig.limit(64 * MIB, writer(rig, "keys/0.json", lambda n: b'{"value":1}'.ljust(n) + b"\n"),
              "EMSGSIZE")
    return has_records("keys", 67 * MIB // 280 + 1)


@probe("Record, including key and headers", long=True, options=(
    "--set", f"remote.storage.url=file://{STORE}", "--set", "log.scrub.interval.ms=1000",
    "--set", "log.retention.check.interval.ms=200", "--set", "log.cleaner.backoff.ms=200"))
def largest_record(rig):
    """It passes through forwarding, repair, a move, a dead letter, compaction and tiering."""
    def segments(node, name):
        return sorted(glob.glob(f"{glob.escape(node.data)}/{name}-0/*.data"))

    def is_repaired():
        with open(path, "rb") as f:
            return b"corrupt" not in f.read()

    value = os.urandom(32 * MIB).hex().encode()[1:] + b"\n"
    settings = {"plain": (), "moved": ("replication.factor=2", "min.insync.replicas=1"),
                "compacted": ("cleanup.policy=compact", "min.cleanable.dirty.ratio=0"),
                "tiered": ("remote.storage.enable=true", "remote.upload.interval.ms=100",
                           "local.retention.bytes=1")}
    for name, more in settings.items():
        rig.create(name, LARGEST, "segment.bytes=1048576", *more)
        rig.node = rig.follower(name)
        rig.limit(64 * MIB, writer(rig, name + "/by-key/k", lambda n: value.rjust(n, b"x")),
                  "EMSGSIZE")
    write_all(rig.node.path("topics/compacted/by-key/k"), value)
    for name in settings:
        rig.node.append(f"topics/{name}/by-key/end", b"end\n")
    rig.cluster.converge(*settings)

    allow_log("ERROR plain-0: .*checksum")
    path = segments(rig.follower("plain"), "plain")[0]
    with open(path, "r+b") as f:
        os.pwrite(f.fileno(), b"corrupt", MIB)
    wait_until(is_repaired, PATIENCE_S)
    old = rig.node.status("moved")[0]["replicas"].split(",")
    rig.control(f"reassign moved 0 {({'1', '2', '3'} - set(old)).pop()},{old[0]}")
    wait_until(lambda: not rig.node.read("cluster/control"), PATIENCE_S, "the move")
    os.mkdir(rig.node.path("groups/g"))
    try:
        rig.node.append("groups/g/reject", b"plain 0 0 too large\n")
    except OSError as e:
        # A change of coordinator makes the outcome unknown. The checks require one dead letter.
        if e.errno != errno.EHOSTUNREACH:
            raise
        assert "first attempt" in rig.node.read("errors").decode()
    wait_until(lambda: all(int(node.status("compacted")[0].get("cleaned", 0)) > 1 and
                           sum(map(os.path.getsize, segments(node, "tiered"))) < MIB
                           for node in rig.cluster), PATIENCE_S, "compaction and eviction")
    checks = [has(name + "/0@earliest..", value + b"end\n") for name in settings]
    return lambda node: [check(node) for check in (*checks, has("g.dlq/0", value))]


os.mkdir(STORE)
run_probes()
