"""Records what programs did on the mounts of a cluster, and checks that history for anomalies.
judge() is a pure function. history_selftest shows that it detects each of these:

    lost       an acknowledged line is missing
    doubled    a line is stored twice
    reordered  a client's lines are not in the order in which it wrote them, or a line is stored
               before one that was acknowledged before it was written
    torn       a stored line was never written, or a write is incomplete or not contiguous
    refused    a line is stored although its write was rejected
    split      mounts show different records
    vanished   a reader received data that is no longer in the log
    stale      a reader saw an older end than was already acknowledged or seen
    misplaced  a write with an expected offset is stored at another offset
    unfounded  a write got EEXIST or ERANGE although the log gave no reason for it
"""
import bisect
import itertools
from collections.abc import Iterable
from dataclasses import dataclass, field

# After these errors nothing is stored. After any other error the outcome is unknown.
REFUSALS = {"EROFS", "ENOSPC"}
CONFLICTS = {"EEXIST", "ERANGE"}  # These also store nothing.
SHOWN_MAX = 5


@dataclass(frozen=True)
class Where:
    """A partition as seen on one broker's mount during one run of that broker."""
    node: int
    life: int
    partition: int


@dataclass(frozen=True)
class Write:
    """One write() of complete lines, which are never retried. Times are in seconds, all from the
    same clock."""
    client: str
    where: Where
    began: float
    ended: float
    lines: tuple[bytes, ...]
    error: str = ""  # empty if the write was acknowledged
    expected: int | None = None  # the offset that the first line must get


@dataclass(frozen=True)
class Read:
    """The data that a reader received. It starts at a record boundary and may end within a record.
    If `size` is set, the reader saw the end of the partition at that byte position."""
    where: Where
    began: float
    ended: float
    offset: int
    data: bytes
    size: int | None = None


@dataclass
class History:
    writes: list[Write] = field(default_factory=list)
    reads: list[Read] = field(default_factory=list)
    # For each broker, the intervals in which its mount had to show every acknowledged write.
    in_sync: dict[int, list[tuple[float, float]]] = field(default_factory=dict)
    # For each mount, the final lines of each partition.
    final: dict[int, list[list[bytes]]] = field(default_factory=dict)

    def is_in_sync(self, read: Read) -> bool:
        return any(begin <= read.began and read.ended <= end
                   for begin, end in self.in_sync.get(read.where.node, []))


class Partition:
    """The final contents of one partition, and the operations that produced them."""

    def __init__(self, history: History, number: int) -> None:
        self.number = number
        self.logs = {node: logs[number] for node, logs in history.final.items()}
        self.lines = max(self.logs.values(), key=len)
        self.writes = [w for w in history.writes if w.where.partition == number]
        self.reads = [r for r in history.reads if r.where.partition == number]
        self.is_in_sync = history.is_in_sync
        self.offsets: dict[bytes, int] = {}
        for offset, line in enumerate(self.lines):
            self.offsets.setdefault(line, offset)
        self.text = b"".join(self.lines)
        self.positions = list(itertools.accumulate(map(len, self.lines), initial=0))

    def split(self) -> list[str]:
        return [f"mount {node} ends at {len(lines)} of {len(self.lines)}, or has others"
                for node, lines in self.logs.items() if lines != self.lines]

    def lost(self) -> list[str]:
        return [f"{line[:40]!r} of {w.client}, acknowledged at {w.ended:.3f}, is not on {node}"
                for node, lines in self.logs.items() for there in [set(lines)]
                for w in self.writes if not w.error
                for line in w.lines if line not in there]

    def doubled(self) -> list[str]:
        return [f"{line[:40]!r} stands at {self.offsets[line]} and {offset}"
                for offset, line in enumerate(self.lines) if self.offsets[line] != offset]

    def refused(self) -> list[str]:
        return [f"{line[:40]!r} stands at {self.offsets[line]}"
                for w in self.writes if w.error in REFUSALS | CONFLICTS
                for line in w.lines if line in self.offsets]

    def misplaced(self) -> list[str]:
        return [f"{w.lines[0][:40]!r} expected offset {w.expected}, and is at {at}"
                for w in self.writes if w.expected is not None
                for at in [self.offsets.get(w.lines[0], w.expected)] if at != w.expected]

    def unfounded(self) -> list[str]:
        """EEXIST needs a record at that offset whose write began before the rejection. ERANGE needs
        an offset past every end that was acknowledged or read before the write began."""
        began = {line: w.began for w in self.writes for line in w.lines}
        acknowledged = self.acknowledged_ends()
        seen = Ends((r.ended, self.end_of(r)) for r in self.reads)

        def has_reason(w: Write) -> bool:
            if w.expected is None:
                return False
            if w.error == "ERANGE":
                return w.expected > max(acknowledged.at(w.began), seen.at(w.began))
            return w.expected < len(self.lines) and began.get(self.lines[w.expected], 0) <= w.ended

        return [f"{w.lines[0][:40]!r} got {w.error} for offset {w.expected} at {w.ended:.3f}"
                for w in self.writes if w.error in CONFLICTS and not has_reason(w)]

    def torn(self) -> list[str]:
        written = {line for w in self.writes for line in w.lines}
        found = [f"{line[:40]!r} at {offset} was never written so"
                 for offset, line in enumerate(self.lines) if line not in written]
        for w in self.writes:
            at = [self.offsets.get(line, -1) for line in w.lines]
            there = [offset for offset in at if offset >= 0]
            if there and at != list(range(there[0], there[0] + len(at))):
                found.append(f"one write of {w.client} stands at {at}")
        return found

    def reordered(self) -> list[str]:
        """Finds reordered lines. A write that failed with an unknown outcome may still be in flight
        when a later run of the broker accepts the client's next write."""
        found = []
        last: dict[str, Write] = {}
        there = [w for w in self.writes if w.lines[0] in self.offsets]
        for w in sorted(there, key=lambda w: w.began):
            before = last.get(w.client)
            if before and self.offsets[before.lines[0]] > self.offsets[w.lines[0]] and (
                    not before.error or before.where == w.where):
                found.append(f"{w.lines[0][:40]!r} stands before {before.lines[0][:40]!r}")
            last[w.client] = w
        ends = self.acknowledged_ends()
        for w in there:
            if self.offsets[w.lines[0]] < ends.at(w.began):
                found.append(f"{w.lines[0][:40]!r}, begun at {w.began:.3f}, stands at "
                             f"{self.offsets[w.lines[0]]}, below what was acknowledged")
        return found

    def vanished(self) -> list[str]:
        found = []
        for r in self.reads:
            begin = self.positions[min(r.offset, len(self.lines))]
            if self.text[begin:begin + len(r.data)] != r.data:
                found.append(f"{r.where}, from offset {r.offset} at {r.ended:.3f}: "
                             f"{self.first_difference(begin, r.data)}")
        return found

    def first_difference(self, begin: int, data: bytes) -> str:
        same = next((i for i, byte in enumerate(data)
                     if self.text[begin + i:begin + i + 1] != bytes([byte])), len(data))
        return f"{data[max(same - 20, 0):same + 20]!r} at byte {begin + same}"

    def acknowledged_ends(self) -> "Ends":
        return Ends((w.ended, self.offsets[w.lines[-1]] + 1) for w in self.writes
                    if not w.error and w.lines[-1] in self.offsets)

    def stale(self) -> list[str]:
        found = []
        acknowledged = self.acknowledged_ends()
        shown = {where: Ends((r.ended, self.end_of(r)) for r in self.reads if r.where == where)
                 for where in {r.where for r in self.reads}}
        for r in self.reads:
            if r.size is None:
                continue
            end = self.end_of(r)
            if self.positions[end] != r.size:
                found.append(f"{r.where} has {r.size} bytes at {r.began:.3f}, within a record")
            if end < shown[r.where].at(r.began):
                found.append(f"{r.where} ends at {end} at {r.began:.3f}, and has ended at "
                             f"{shown[r.where].at(r.began)}")
            if end < acknowledged.at(r.began) and self.is_in_sync(r):
                found.append(f"{r.where} ends at {end} at {r.began:.3f}, and "
                             f"{acknowledged.at(r.began)} were acknowledged")
        return found

    def end_of(self, r: Read) -> int:
        """Returns the offset after the last complete record that the read saw."""
        size = r.size if r.size is not None else \
            self.positions[min(r.offset, len(self.lines))] + len(r.data)
        return bisect.bisect_right(self.positions, size) - 1


class Ends:
    """Looks up the highest end of a partition that was known at a given time."""

    def __init__(self, ends: Iterable[tuple[float, int]]) -> None:
        ordered = sorted(ends)
        self.times = [time for time, _ in ordered]
        self.highest = list(itertools.accumulate((end for _, end in ordered), max, initial=0))

    def at(self, time: float) -> int:
        return self.highest[bisect.bisect_left(self.times, time)]


FAULTS = (Partition.split, Partition.lost, Partition.doubled, Partition.refused, Partition.torn,
          Partition.reordered, Partition.vanished, Partition.stale, Partition.misplaced,
          Partition.unfounded)


def judge(history: History) -> list[str]:
    """Returns a message "WORD: partition N: …" per anomaly, limited to the first few per kind."""
    found = []
    for number in range(len(next(iter(history.final.values())))):
        partition = Partition(history, number)
        for fault in FAULTS:
            said = fault(partition)
            found += [f"{fault.__name__}: partition {number}: {what}" for what in said[:SHOWN_MAX]]
            if len(said) > SHOWN_MAX:
                found.append(f"{fault.__name__}: partition {number}: {len(said)} in all")
    return found
