#!/usr/bin/env python3
# flags: slow waits timeout=300 repeat=kills-random
# Three brokers in an isolated network are killed, paused, partitioned and run out of disk space
# while programs write and read on all mounts. Afterward all replicas are in sync again, and the
# history of operations has no anomalies (history.py). TOPICFS_MINUTES sets the number of
# clusters to test, one per minute. TOPICFS_SEED repeats the random choices of one run.
import collections
import itertools
import random
from collections.abc import Callable

from programs import *
from links import *

PARTITIONS = 2
WHOLE_S = 60
SETTINGS = ("journal.bytes=1048576", "offsets.topic.num.partitions=1", "disk.reserve.percent=0",
            "disk.reserve.bytes=8388608", "replica.lag.time.max.ms=2000")
LAG_S = 2
DISK = f"{CASE_DIR}/data3"


def say(sentence: str) -> None:
    print(f"{time.monotonic():.3f} {sentence}", flush=True)


def start(programs: Run, *nodes: Node) -> None:
    for node in nodes:
        programs.begin_life(node)
        node.start()
    for node in nodes:
        node.wait_ready()


class Faults:
    """Each fault lasts for a while, and ends with all brokers running and connected."""

    def __init__(self, programs: Run, rng: random.Random) -> None:
        self.programs, self.rng = programs, rng
        self.cluster = programs.cluster
        self.links = Links(self.cluster)
        self.kills: list[float] = []

    def leader(self) -> Node:
        """Returns the leader of some partition, or any broker if no leader is known."""
        part = self.rng.choice(self.cluster[1].status(self.programs.topic))
        return self.known(int(part["leader"]))

    def controller(self) -> Node:
        said = self.cluster[1].read("cluster/controller")
        return self.known(int(re.search(rb"id=(\d+)", said)[1]))

    def known(self, number: int) -> Node:
        return self.cluster[number or self.rng.choice(NODES)]

    def two(self) -> list[Node]:
        return self.rng.sample(list(self.cluster), 2)

    def others(self, node: Node) -> list[Node]:
        return [other for other in self.cluster if other is not node]

    def wait(self, longest: float) -> None:
        pause(self.rng.uniform(0, longest))

    def wait_down(self, node: Node) -> None:
        """Waits until the broker's session has expired."""
        other = self.rng.choice(self.others(node))
        line = f"id={node.number} .* state=down".encode()
        wait_until(lambda: re.search(line, other.read("cluster/brokers")), 20, "it is missed")

    def kill(self, *nodes: Node) -> None:
        say(f"killed: {[node.number for node in nodes]}")
        for node in nodes:
            self.kills.append(time.monotonic())
            node.kill()
            self.wait(1)
        self.wait(2)
        start(self.programs, *nodes)

    def hold(self, *nodes: Node) -> None:
        say(f"held: {[node.number for node in nodes]}")
        for node in nodes:
            os.kill(node.pid, signal.SIGSTOP)
            self.wait(1)
        if len(nodes) == 1 and self.rng.randrange(4):
            self.wait_down(nodes[0])
        self.wait(2)
        for node in nodes:
            os.kill(node.pid, signal.SIGCONT)

    def kill_beside_held(self, held: Node, node: Node) -> None:
        say(f"held: [{held.number}], killed: [{node.number}]")
        os.kill(held.pid, signal.SIGSTOP)
        self.kills.append(time.monotonic())
        node.kill()
        self.wait(4)
        os.kill(held.pid, signal.SIGCONT)
        start(self.programs, node)

    def cut(self, *ways: tuple[Node, Node]) -> None:
        say(f"cut: {[(a.number, b.number) for a, b in ways]}")
        before = self.links.lost()
        self.links.cut(*((a.number, b.number) for a, b in ways))
        wait_until(lambda: self.links.lost() > before, 10, "something is lost")
        self.wait(6)
        self.links.heal()

    def cut_from(self, node: Node) -> None:
        """Drops the packets from this broker to one other broker."""
        self.cut((node, self.rng.choice(self.others(node))))

    def cut_between(self, one: Node, other: Node) -> None:
        self.cut((one, other), (other, one))

    def isolate(self, node: Node) -> None:
        """Drops the broker's outgoing packets, its incoming packets, or both."""
        to = [(node, other) for other in self.others(node)]
        back = [(other, node) for other in self.others(node)]
        self.cut(*self.rng.choice((to, back, to + back)))

    def fill(self) -> None:
        """Fills the third broker's disk, either up to its reserve or completely."""
        left = self.rng.choice((0, 6 << 20))
        say(f"full: 3, but for {left} bytes")
        room = os.statvfs(DISK)
        with open(f"{DISK}/eaten", "wb", buffering=0) as f, contextlib.suppress(OSError):
            os.posix_fallocate(f.fileno(), 0, room.f_bavail * room.f_frsize - (left or 1 << 20))
            while not left:
                f.write(bytes(4096))
        self.wait(6)
        os.unlink(f"{DISK}/eaten")

    def all(self) -> list[Callable[[], None]]:
        """Returns all faults in random order."""
        deck = [lambda: self.kill(self.leader()), lambda: self.kill(self.controller()),
                lambda: self.kill(*self.two()), lambda: self.hold(self.leader()),
                lambda: self.hold(self.controller()), lambda: self.hold(*self.two()),
                lambda: self.kill_beside_held(*self.two()),
                lambda: self.cut_from(self.leader()), lambda: self.cut_between(*self.two()),
                lambda: self.isolate(self.leader()), lambda: self.isolate(self.controller()),
                self.fill]
        return self.rng.sample(deck, len(deck))


def make_disk() -> None:
    """Creates a small file system for the third broker."""
    os.makedirs(DISK, exist_ok=True)
    run(f"truncate -s 64M image && mkfs.ext4 -q -F -b 4096 -m 0 image && "
        f"mount -o loop image '{DISK}'", cwd=CASE_DIR)


def whole_since(programs: Run) -> float | None:
    """Returns the current time if every mount reports all replicas in sync, or else None. Restarts
    a broker that exited because it could not persist its vote."""
    third = programs.cluster[3]
    if third.process.poll() == 1 and "the broker must exit: ENOSPC" in third.said():
        third.kill()
        start(programs, third)
    try:
        is_whole = all(len(part["isr"].split(",")) == len(NODES) for node in programs.cluster
                       for part in node.status(programs.topic))
    except OSError:  # The broker is exiting.
        return None
    return time.monotonic() if is_whole else None


def wait_whole(programs: Run) -> float:
    return wait_until(lambda: whole_since(programs), WHOLE_S, "all are in sync")


def gone(node: Node, replicas: list[list[int]], kills: list[float]) -> list[tuple[float, int]]:
    """Returns (time, node ID) for each end of a session in the metadata log. A broker that has left
    the ISR asks its members for the end, so it is included only from the next kill on."""
    skew = time.time() - time.monotonic()
    found = []
    for name in sorted(os.listdir(f"{node.data}/__cluster_metadata-0")):
        if not name.endswith(".meta"):
            continue
        said = run(TOPICFS, "dump", f"{node.data}/__cluster_metadata-0/{name}", cwd="/")
        for command in map(json.loads, said.splitlines()):
            at = command.get("time", 0) / 1000 - skew
            if command.get("kind") == "down":
                found.append((at, command["node"]))
            next_kill = min((kill for kill in kills if kill > at), default=float("inf"))
            found += [(next_kill, number) for change in command.get("changes", ())
                      for number in dropped(change, replicas[change["partition"]])]
    return found


def dropped(change: dict, replicas: list[int]) -> list[int]:
    """Returns the brokers that a change leaves outside the ISR."""
    if change["change"] == "quorum":
        return [number for i, number in enumerate(replicas) if not change["members"] >> i & 1]
    return [change["node"]] if change["change"] == "drop" else []


def spans(wholes: list[float], ends: list[float]) -> list[tuple[float, float]]:
    """Returns the intervals from each time that all replicas were in sync to the next end."""
    return [(begin, min((end for end in ends if end > begin - 1), default=float("inf")))
            for begin in wholes]


def final(programs: Run, node: Node) -> list[list[bytes]]:
    """Returns the lines of each partition on this node. A line's index is its offset."""
    logs = []
    for partition in range(programs.partitions):
        name = f"topics/{programs.topic}/{partition}"
        records = [json.loads(line) for line in node.read(name + ".json").splitlines()]
        assert_eq(list(range(len(records))), [record["offset"] for record in records], "offsets")
        logs.append([record["value"].encode() + b"\n" for record in records])
        assert_eq(b"".join(logs[-1]), node.read(name), f"{name} of {node.number}")
    return logs


def meet(programs: Run, faults: Faults, history: History) -> tuple[list[float], list[float]]:
    """Runs the programs through the faults. Returns the times at which all replicas were in sync,
    and the times after which a mount may serve its local state because it may have lost contact
    with a leader for too long."""
    seeds = itertools.count(faults.rng.randrange(1 << 20))
    wholes, alone = [wait_whole(programs)], []
    with contextlib.ExitStack() as stack:
        def begin(call: Callable, *args: object) -> Child:
            return stack.enter_context(Child(call, programs, *args))
        writers = [begin(write_lines, node, next(seeds)) for node in programs.cluster for _ in "ab"]
        writers += [begin(write_expecting, node, next(seeds)) for node in programs.cluster]
        readers = [begin(read_all, node, next(seeds)) for node in programs.cluster]
        followers = [begin(call, node, number) for node in programs.cluster
                     for call, number in ((follow, 0), (follow, 1), (tail, node.number % 2))]
        for fault in faults.all():
            began = time.monotonic()
            fault()
            # TCP backs off, so it may take as long again to retransmit the lost packets.
            if time.monotonic() - began > LAG_S / 2:
                alone.append(began + LAG_S)
            # A request may wait through several short faults in a row.
            if time.monotonic() - wholes[-1] > LAG_S / 2:
                alone.append(wholes[-1] + LAG_S)
            if faults.rng.randrange(2) or fault == faults.fill:
                wholes.append(wait_whole(programs))
        wholes.append(wait_whole(programs))
        say("all is over")
        programs.end()
        for writer in writers:
            writes, reads = writer.result(40)
            history.writes += writes
            history.reads += reads
        for number in range(PARTITIONS):
            node = programs.cluster[1]
            with opened(programs.path(node, number), os.O_WRONLY | os.O_APPEND) as fd:
                last = write_once(fd, "last", programs.where(node, number), (LAST,))
            assert_eq("", last.error)
            history.writes.append(last)
        for reader in readers + followers:
            history.reads += reader.result(20)
    return wholes, alone


def one_minute(seed: int) -> None:
    rng = random.Random(seed)
    print(f"TOPICFS_SEED={seed}", flush=True)
    timeout_s = rng.choice((3, 30))
    settings = (*SETTINGS, f"request.timeout.ms={timeout_s}000")
    cluster = Cluster(*(word for setting in settings for word in ("--set", setting)))
    programs, history = Run(cluster, "load", PARTITIONS), History()
    faults = Faults(programs, rng)
    make_disk()
    try:
        with cluster:
            os.mkdir(cluster[1].path("topics/load"))
            cluster[1].append("topics/load/config",
                              b"num.partitions=%d\nsegment.bytes=65536\n" % PARTITIONS)
            wholes, alone = meet(programs, faults, history)
            history.final = {node.number: final(programs, node) for node in cluster}
            replicas = [list(map(int, part["replicas"].split(",")))
                        for part in cluster[1].status(programs.topic)]
        ends = gone(cluster[1], replicas, faults.kills)
        ends += [(at, number) for at in alone for number in NODES]
        history.in_sync = {number: spans(wholes, sorted(at for at, who in ends if who == number))
                           for number in NODES}
        for node in cluster:
            run(TOPICFS, "verify", node.data, cwd="/")
    finally:
        run("umount", "-l", DISK, cwd="/")
    for node in cluster:
        node.wipe()
    for number, when in history.in_sync.items():
        print(number, "is in sync", *(f"{begin:.3f}..{end:.3f}" for begin, end in when))
    errors = collections.Counter(write.error for write in history.writes)
    in_sync = sum(history.is_in_sync(read) for read in history.reads)
    say(f"writes: {dict(errors)}; {len(history.reads)} times read, {in_sync} of a mount in sync")
    assert_eq([], judge(history), "the history")
    assert timeout_s == 3 or not errors["EHOSTUNREACH"], "no fault lasts for so long"


enter_network()
allow_log("ERROR .*ENOSPC$")
seed = int(os.environ.get("TOPICFS_SEED") or random.randrange(1 << 30))
for minute in range(int(os.environ.get("TOPICFS_MINUTES", "1"))):
    one_minute(seed + minute)
