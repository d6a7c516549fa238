#!/usr/bin/env python3
# flags: slow timeout=180
# A program that resumes at the size from stat ships each byte exactly once, whichever process is
# killed: the program, its mount's broker, the partition leader or the owner of the producers.
import random

from three import *

KILLS = int(os.environ.get("TOPICFS_KILLS", "3"))
seed = int(os.environ.get("TOPICFS_SEED") or random.randrange(1 << 30))
print("SEED", seed)
rng = random.Random(seed)
LINES = KILLS * 1000
# The data by producer name: lines for one partition, and records that are partitioned by key.
SOURCES = {
    "a log": b"".join(b"%d %s\n" % (i, b"#" * rng.randrange(300)) for i in range(LINES)),
    "keys.json": b"".join(b'{"key":"%d","value":"%d"}\n' % (i % 7, i) for i in range(LINES))}
# While nothing is mounted, the file does not exist.
GONE = (errno.ENOTCONN, errno.ECONNABORTED, errno.EIO, errno.EINTR, errno.ENOENT,
        errno.EHOSTUNREACH)


def ship(name, number, chance):
    """Ships the remaining data in writes of random length, using each mount in turn."""
    source = SOURCES[name]
    while True:
        number = number % len(NODES) + 1
        appends = chance.randrange(2)
        try:
            with opened(cluster[number].path("topics/t/producers/" + name),
                        os.O_WRONLY | os.O_APPEND * appends) as fd:
                pos = os.fstat(fd).st_size
                while pos < len(source):
                    what = source[pos:pos + chance.randrange(1, 3000)]
                    pos += os.write(fd, what) if appends else os.pwrite(fd, what, pos)
                return pos
        except OSError as e:
            if e.errno not in GONE:
                raise
        pause(0.02)


def leader(topic_name):
    alive = next(node for node in cluster if node.process.poll() is None)
    parts = alive.read("cluster/partitions").decode()
    return int(re.search(rf"topic={topic_name} partition=0 leader=(\d+)", parts)[1])


def has_come(part):
    node = next(node for node in cluster if node.process.poll() is None)
    try:
        return all(os.stat(node.path("topics/t/producers/" + name)).st_size >= len(source) * part
                   for name, source in SOURCES.items())
    except OSError as e:
        assert e.errno in GONE, e
        return False


def records(node):
    """Returns the lines of "a log", and the other producers' values by key."""
    lines, keys = [], {}
    for number in range(2):
        for text in node.read(f"topics/t/{number}.json").splitlines():
            record = json.loads(text)
            if record["key"] is None and record["value"] != "other":
                lines.append(record["value"].encode() + b"\n")
            elif record["key"] is not None:
                keys.setdefault(record["key"], []).append(int(record["value"]))
    return lines, keys


with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster[1].append("topics/t/config", b"num.partitions=2\n")
    cluster.wait_in_sync("t")
    writers = {name: Child(ship, name, 1, random.Random(seed)) for name in SOURCES}
    for kill in range(KILLS):
        wait_until(lambda kill=kill: has_come((kill + 1) / (KILLS + 2)), 60, "it goes on")
        # Another writer appends to the same partition.
        cluster[rng.choice(NODES)].append("topics/t/0", b"other\n")
        victim = cluster[[leader("t"), leader("__transaction_state"), rng.choice(NODES)][kill % 3]]
        victim.kill()
        for name, writer in list(writers.items()) if kill % 2 else []:
            writer.kill()
            writer.wait()
            writers[name] = Child(ship, name, rng.choice(NODES), random.Random(kill))
        victim.start()
        victim.wait_ready()
        cluster.wait_in_sync("t")
        cluster.wait_in_sync("__transaction_state")
    for name, writer in writers.items():
        assert_eq(len(SOURCES[name]), writer.result(60))
    for node in cluster:
        for name, source in SOURCES.items():
            assert_eq(len(source), os.stat(node.path("topics/t/producers/" + name)).st_size)
        lines, keys = records(node)
        wanted = SOURCES["a log"].splitlines(True)
        at = next((i for i, pair in enumerate(zip(wanted, lines)) if pair[0] != pair[1]), None)
        assert_eq((None, len(wanted)), (at, len(lines)),
                  f"lines on mount {node.number}: {lines[at or 0]}")
        for key in range(7):
            assert_eq(list(range(key, LINES, 7)), keys[str(key)], f"key {key} on {node.number}")
