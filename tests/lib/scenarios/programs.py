"""Workloads for the mounts of a cluster under fault injection: `from programs import *`. Each runs
in its own process until the run ends, and returns its operations for history.py.

    run = Run(cluster, "load", partitions=2)
    with Child(write_lines, run, node, seed) as child:
        ...
        run.end()
        writes = child.result()
"""
import mmap
import random

from history import *
from three import *

# The mount's broker is down, or cannot reach the other brokers.
SILENCE = {"EHOSTUNREACH", "ECONNABORTED", "ENOTCONN"}
# In addition: nothing is mounted, or the broker has not yet fetched records that an earlier run
# showed.
AWAY = SILENCE | {"ENOENT", "ESTALE"}
LAST = b"the last line\n"
PIECE = 1 << 20


class Run:
    """The state of a run, shared between the workload processes."""

    def __init__(self, cluster: Cluster, topic_name: str, partitions: int) -> None:
        self.cluster, self.topic, self.partitions = cluster, topic_name, partitions
        self.shared = mmap.mmap(-1, 1 + max(NODES) + 1)  # an end flag, then each node's run count

    def is_over(self) -> bool:
        return bool(self.shared[0])

    def end(self) -> None:
        self.shared[0] = 1

    def begin_life(self, node: Node) -> None:
        """Counts a new run of the node. Call it before the broker starts."""
        self.shared[1 + node.number] += 1

    def where(self, node: Node, partition: int) -> Where:
        return Where(node.number, self.shared[1 + node.number], partition)

    def path(self, node: Node, partition: int, position: str = "") -> str:
        return node.path(f"topics/{self.topic}/{partition}{position}")


def pass_over(e: OSError, expected: set[str]) -> str:
    """Returns the name of the errno. Raises the error again if it is not in `expected`."""
    name = errno.errorcode[e.errno]
    if name not in expected:
        raise e
    return name


def write_lines(run: Run, node: Node, seed: int) -> tuple[list[Write], list[Read]]:
    """Writes numbered lines. Some writes have several lines, and some lines are long. Each open
    file gets a few writes and fsyncs. Sometimes checks immediately that another mount shows an
    acknowledged write."""
    rng = random.Random(seed)
    client = f"writer-{node.number}-{seed}"
    writes: list[Write] = []
    reads: list[Read] = []
    number = 0
    while not run.is_over():
        partition = rng.randrange(run.partitions)
        try:
            with opened(run.path(node, partition), os.O_WRONLY | os.O_APPEND) as fd:
                for _ in range(rng.randrange(1, 100)):
                    lines = tuple(b"%s %d %s\n" % (client.encode(), number + i,
                                                   b"-" * (rng.randrange(40) or 3000))
                                  for i in range(rng.choice((1, 1, 1, 1, 5))))
                    number += len(lines)
                    writes.append(write_once(fd, client, run.where(node, partition), lines))
                    if writes[-1].error in SILENCE or run.is_over():
                        break
                    if not rng.randrange(5):
                        look(run, run.cluster[rng.choice(NODES)], partition, reads)
                    if not rng.randrange(10):
                        os.fsync(fd)
                    pause(rng.uniform(0, 0.04))
        except OSError as e:
            pass_over(e, AWAY | REFUSALS)
            pause(0.02)
    return writes, reads


def write_expecting(run: Run, node: Node, seed: int) -> tuple[list[Write], list[Read]]:
    """Writes at the end offset that the mount reports, and at the following ones until a write
    fails."""
    rng = random.Random(seed)
    client = f"expecting-{node.number}-{seed}"
    writes: list[Write] = []
    while not run.is_over():
        partition = rng.randrange(run.partitions)
        try:
            end = int(node.status(run.topic)[partition]["end"])
            if end < 0:  # The mount does not know it yet.
                pause()
                continue
            with opened(run.path(node, partition, f"@{end}"), os.O_WRONLY | os.O_APPEND) as fd:
                for offset in range(end, end + 3):
                    lines = (b"%s %d\n" % (client.encode(), len(writes)),)
                    writes.append(write_once(fd, client, run.where(node, partition), lines, offset))
                    if writes[-1].error:
                        break
        except OSError as e:
            pass_over(e, AWAY)
        pause(rng.uniform(0, 0.2))
    return writes, []


def write_once(fd: int, client: str, where: Where, lines: tuple[bytes, ...],
               expected: int | None = None) -> Write:
    began, error = time.monotonic(), ""
    try:
        assert_eq(sum(map(len, lines)), os.write(fd, b"".join(lines)), "bytes written")
    except OSError as e:
        error = pass_over(e, SILENCE | REFUSALS | CONFLICTS)
    return Write(client, where, began, time.monotonic(), lines, error, expected)


def look(run: Run, node: Node, partition: int, reads: list[Read], is_whole: bool = False) -> None:
    """Records the partition's size on this node or, with `is_whole`, its entire contents."""
    try:
        with opened(run.path(node, partition), os.O_RDONLY) as fd:
            where, began = run.where(node, partition), time.monotonic()
            data = b"".join(iter(lambda: os.read(fd, PIECE), b"")) if is_whole else b""
            size = len(data) if is_whole else os.fstat(fd).st_size
            reads.append(Read(where, began, time.monotonic(), 0, data, size))
    except OSError as e:
        pass_over(e, AWAY)


def read_all(run: Run, node: Node, seed: int) -> list[Read]:
    """Repeatedly reads a partition from start to end."""
    rng = random.Random(seed)
    reads: list[Read] = []
    while not run.is_over():
        look(run, node, rng.randrange(run.partitions), reads, is_whole=True)
        pause(rng.uniform(0, 1))
    return reads


def follow(run: Run, node: Node, partition: int) -> list[Read]:
    """Follows a blocking stream to the last line. Resumes at its position after each remount."""
    reads: list[Read] = []
    offset = 0
    while True:
        data = b""
        began = time.monotonic()
        where = run.where(node, partition)
        try:
            with opened(run.path(node, partition, f"@{offset}"), os.O_RDONLY) as fd:
                where = run.where(node, partition)
                while not data.endswith(LAST):
                    data += os.read(fd, PIECE)
        except OSError as e:
            pass_over(e, AWAY)
            pause(0.02)
        if data:
            reads.append(Read(where, began, time.monotonic(), offset, data))
            offset += data.count(b"\n")
        if data.endswith(LAST):
            return reads


def tail(run: Run, node: Node, partition: int) -> list[Read]:
    """Runs `tail -f` from the first line to the last, and restarts it after each remount."""
    reads: list[Read] = []
    while True:
        data, where, began = b"", run.where(node, partition), time.monotonic()
        with subprocess.Popen(["tail", "-n", "+1", "-f", run.path(node, partition)], bufsize=0,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as program:
            while not data.endswith(LAST) and (more := os.read(program.stdout.fileno(), PIECE)):
                data += more
            program.kill()
        if data:
            reads.append(Read(where, began, time.monotonic(), 0, data))
        if data.endswith(LAST):
            return reads
        pause(0.02)
