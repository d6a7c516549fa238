#!/usr/bin/env python3
# A link to a scripted source with settings outside our ranges, a busy transactional group, topic
# IDs that appear later, slow tiered reads, and a clock that is far from ours. check predicts what
# promote finds.
import struct

from clients import short
from kafka_source import FETCH, METADATA, PEER, Log, Source, batch
from kafka_wire import array, compact, pack
from mirror_process import Row, encode_rows
from sites import *

COMMITS, COORDINATOR, GROUPS, CONFIGS = 9, 10, 16, 32
BY_TOPIC, BY_BROKER, BY_DEFAULT = 1, 4, 5
UNSTABLE, UNLIMITED, DAY_MS = 88, 2 ** 63 - 1, 86400000


def listed(*items):
    return bytes([len(items) + 1]) + b"".join(items)


class Foreign(Source):
    """Each topic has three records. A group has its type, and an offset for each topic. The offset
    None is part of an open transaction."""

    def __init__(self, *names):
        super().__init__()
        self.logs = {name.encode(): Log([batch(0, range(3))]) for name in names}
        self.names = list(self.logs)
        self.topic_id, self.groups, self.settings = bytes(16), {}, {}
        self.versions |= {METADATA: 10, COMMITS: 7, COORDINATOR: 1, GROUPS: 5, CONFIGS: 1}
        self.handlers |= {
            COMMITS: self.commits, GROUPS: self.list_groups, CONFIGS: self.configs,
            COORDINATOR: lambda _: (pack("ihhi", 0, 0, -1, 1) + short(self.host.encode()) +
                                    pack("i", self.port))}

    def metadata(self, _):
        broker = pack("i", 1) + compact(self.host.encode()) + pack("ih", self.port, 0)
        partitions = listed(pack("hiii", 0, 0, 1, 0) + b"\1\1\1\0")
        topics = [pack("h", 0) + compact(name) + self.topic_id + b"\0" + partitions + bytes(5)
                  if name in self.logs else pack("h", 3) + compact(name) + bytes(17) + b"\1" +
                  bytes(5) for name in self.names]
        return (bytes(5) + listed(broker) + compact(b"mock") + pack("i", 1) + listed(*topics) +
                bytes(5))

    def configs(self, request):
        rows = [short(key.encode()) + short(value.encode()) + pack("bbbi", 0, origin, 0, 0)
                for key, (value, origin) in
                ({"retention.ms": ("-1", BY_DEFAULT)} | self.settings).items()]
        names = [(request.take("b"), request.text(), request.take("i"))[1]
                 for _ in range(request.take("i")[0])]
        return bytes(4) + array(*(pack("hhb", 0, -1, 2) + short(n) + array(*rows) for n in names))

    def list_groups(self, _):
        return bytes(7) + listed(*(compact(name.encode()) + b"\1\1" + compact(kind) + b"\0"
                                   for name, (kind, _) in self.groups.items())) + b"\0"

    def commits(self, request):
        offsets = self.groups[request.read(request.take("bb")[1] - 1).decode()][1]
        return bytes(5) + listed(*(
            compact(name.encode()) +
            listed(pack("iqibhb", 0, at or -1, -1, 1, 0 if at else UNSTABLE, 0)) + b"\0"
            for name, at in offsets.items())) + bytes(3)


def offset(name, topic_name):
    with contextlib.suppress(FileNotFoundError):
        return int(mirror.read(f"groups/{name}/offsets/{topic_name}/0") or -1)
    return -1


def predicted(link):
    """Runs check, and returns its lines about particular topics and groups."""
    link.do("check")
    return sorted(re.findall(r"not copied: (?!any|ACLs|users)(.*)", link.read("report")))


def settings():
    source = Foreign("s")
    source.settings = {
        "cleanup.policy": ("delete, delete", BY_TOPIC),
        "delete.retention.ms": ("-1", BY_DEFAULT),
        "retention.bytes": ("-5", BY_TOPIC),
        "max.message.bytes": ("104857600", BY_BROKER),
        "max.compaction.lag.ms": (str(UNLIMITED - 1), BY_TOPIC),
        "min.cleanable.dirty.ratio": ("1.0E-4", BY_TOPIC),
        "segment.bytes": ("14", BY_TOPIC),
        "segment.ms": ("1000000", BY_TOPIC),
        "compression.type": ("brotli", BY_TOPIC),
        "min.insync.replicas": ("2", BY_BROKER),
        "file.delete.delay.ms": ("60000", BY_DEFAULT)}
    link = site.link(source, "topics=s", "topic.segment.ms=2000000", name="settings", starts=False)
    assert_eq([f"the setting {name}={theirs} of topic s; the mirror gets {name}={ours}"
               for name, theirs, ours in (
                   ("compression.type", "brotli", "producer"),
                   ("max.message.bytes", 104857600, 67108864), ("min.insync.replicas", 2, 1),
                   ("retention.bytes", -5, -1), ("segment.bytes", 14, 1024),
                   ("segment.ms", 1000000, 2000000))], predicted(link))
    link.do("start")
    link.wait_ends("s", [3])
    lines = mirror.read("topics/s/config").decode().splitlines()
    for line in (f"delete.retention.ms={UNLIMITED}", f"max.compaction.lag.ms={UNLIMITED - 1}",
                 "max.message.bytes=67108864", "min.cleanable.dirty.ratio=0.0001",
                 "segment.bytes=1024", "retention.bytes=-1"):
        assert line in lines, line


def default_retention():
    """Kafka's default retention spares nothing, so a mirror keeps that limit."""
    for limit in "604800000", "3600000":
        name = "r" + limit
        source = Foreign(name)
        source.settings = {"retention.ms": (limit, BY_DEFAULT)}
        link = site.link(source, f"topics={name}", name=name)
        link.wait_ends(name, [3])
        assert f"retention.ms={limit}" in mirror.read(f"topics/{name}/config").decode().split()
        link.do("pause")


def conflicts():
    source = Foreign("c1", "c2", "c3")
    source.groups = {"app": (b"Streams", {"c1": 1}), "queue": (b"Classic", {"c1": 1})}
    os.mkdir(mirror.path("groups/queue"))
    mirror.append("groups/queue/config", b"mode=queue\n")
    link = site.link(source, "topics=c.", "groups=.*", name="conflicts")
    for name in "c1", "c2", "c3":
        link.wait_ends(name, [3])
    link.do("pause c2")
    del source.logs[b"c3"]
    assert_eq(["group queue: the local group is a queue",
               "the Streams protocol of group app; restart it with group.protocol=classic",
               "topic c2: partition 0 is paused",
               "topic c3: it was deleted or hidden on the source"], predicted(link))
    link.do("resume c2")
    link.fails("EMEDIUMTYPE", "group queue", "promote c1")
    link.do("promote c2")


def quota():
    source = Foreign("q1", "q2", "q3")
    source.topic_id, source.versions[PEER] = b"q" * 16, 0
    source.handlers[PEER] = lambda _: bytes(2) + encode_rows(
        Row(name, id=source.topic_id, num=(1234, 1234, 0o700)) for name in source.logs)
    mirror.append("cluster/quotas", b"user=1234 partitions=2\n")
    line, = predicted(site.link(source, "topics=q.", name="quota", starts=False))
    assert line.startswith("topic q3: "), line


def busy_group():
    source = Foreign("orders", "clicks")
    source.groups = {"billing": (b"Classic", {"orders": 2}),
                     "busy": (b"Classic", {"clicks": None})}
    link = site.link(source, "topics=.*", "groups=.*", name="busy")
    link.wait_ends("orders", [3])
    link.do("promote orders")
    # This source has no resumable producers, so a new one needs no command.
    link.site.any.append("topics/orders/producers/new", b"line\n")
    assert_eq(2, offset("billing", "orders"))
    link.configure("request.timeout.ms=1000")
    link.fails("EACCES", "group busy: an open transaction", "promote clicks")
    source.groups["busy"] = b"Classic", {"clicks": 3}
    link.configure("request.timeout.ms=")
    link.do("promote clicks")
    assert_eq(3, offset("busy", "clicks"))


def new_ids():
    source = Foreign("i")
    link = site.link(source, "topics=i", "groups=.*", name="ids")
    for at, source.topic_id in (1, bytes(16)), (2, b"i" * 16):
        source.groups = {"upgraded": (b"Classic", {"i": at})}
        link.wait(lambda: offset("upgraded", "i") == at, f"the offset is {at}")
    link.do("promote i")


def recreated_without_ids():
    source = Foreign("again")
    link = site.link(source, "topics=again", name="again")
    link.wait_ends("again", [3])
    log = source.logs.pop(b"again")
    link.wait_state("again", "deleted")
    source.logs[b"again"] = log
    link.wait_state("again", "recreated")
    link.fails("EBUSY", "again-0 is recreated", "promote all")


def slow_reads():
    """Like Kafka 3.6, the source gives up on a read that takes longer than the Fetch's wait."""
    def fetch(request):
        wait_ms, = struct.unpack_from(">i", request.getvalue(), request.tell() + 4)
        if wait_ms >= 800:
            return source.fetch(request)
        source.closed.wait(wait_ms / 1000)
        return bytes(10) + array(short(b"r") + array(pack("ihqqqii", 0, 0, 3, 3, 0, 0, 0)))

    source = Foreign("r")
    source.handlers[FETCH] = fetch
    link = site.link(source, "topics=r", "request.timeout.ms=600", name="slow")
    link.wait(lambda: "has not read the next records" in link.read("status"), "the stall shows")
    link.configure("request.timeout.ms=")
    link.wait_ends("r", [3])


def clocks():
    def now_ms():
        return int(time.time() * 1000) + skew_ms

    def describe(_):
        return bytes(2) + encode_rows([Row(num=(now_ms(),)), state[0]])

    def chmod(mode):
        state[0] = Row(name.encode(), text=struct.pack("<q", now_ms()), id=source.topic_id,
                       num=(0, 0, mode))

    def wait_mode(mode):
        link.wait(lambda: site.has(name) and os.stat(path).st_mode & 0o777 == mode, oct(mode))

    state = [None]
    for name, skew_ms in ("behind", -DAY_MS), ("ahead", DAY_MS):
        source, path = Foreign(name), mirror.path("topics/" + name)
        source.topic_id, source.versions[PEER], source.handlers[PEER] = b"p" * 16, 0, describe
        chmod(0o755)
        link = site.link(source, "topics=.*", name=name)
        for mode in 0o755, 0o750, 0o700:
            chmod(mode)
            wait_mode(mode)
        # A local change stays until the source has a newer one.
        os.chmod(path, 0o770)
        goal = source.counts[PEER] + 3
        wait_until(lambda: source.counts[PEER] >= goal)
        wait_mode(0o770)
        chmod(0o710)
        wait_mode(0o710)
        link.do("pause")


with Site("b", gateways=False) as site:
    mirror = site.any
    for check in (settings, default_retention, conflicts, quota, busy_group, new_ids,
                  recreated_without_ids, slow_reads, clocks):
        check()
