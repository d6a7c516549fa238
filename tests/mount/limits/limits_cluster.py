#!/usr/bin/env python3
# flags: slow timeout=180 repeat=limits
# The limits on topics and clusters hold on three brokers, and what they admit survives failovers.
from kafka_wire import error_at, produce_body
from limits import *

POLICY_VIOLATION = 44


def has_lines(name: str, cnt: int, containing: bytes = b"\n"):
    return lambda node: assert_eq(cnt, node.read(name).count(containing), name)


def wait_audited(rig: Rig) -> None:
    wait_until(lambda: not re.search(rb"\ntopicfs_audit_pending_records\S* [1-9]",
                                     rig.node.read("metrics")), PATIENCE_S, "the audit records")


def fill(rig: Rig, name: str, lines: list[str], regex: str) -> None:
    """Only the last line is past the limit."""
    step = ATOMIC // (len(lines[0]) + 1)
    for first in range(0, len(lines) - 1, step):
        rig.node.append(name, lines_of(lines[:-1][first:first + step]))
        wait_audited(rig)
    rig.rejects("ENOSPC", regex, rig.node.append, name, lines_of(lines[-1:]))


def user(number: int, group_cnt: int = 64, token_cnt: int = 16, name_len: int = 255) -> str:
    groups = ",".join(str(4000000000 + i) for i in range(group_cnt))
    tokens = (f"token.{named('l', i, 64)}={number:08}{i:08}" for i in range(token_cnt))
    return f"{named('u', number, name_len)} groups={groups} {' '.join(tokens)}"


@probe("Topic, group, subject, producer or transactional ID name", "Key in by-key/KEY")
def names(rig):
    kinds = ("topics", "groups", "schemas", "transactions")
    for kind in kinds:
        rig.limit(249, lambda n, kind=kind: os.mkdir(rig.node.path(f"{kind}/{'n' * n}")),
                  "ENAMETOOLONG")
    path = f"topics/{'n' * 249}/"
    rig.limit(249, lambda n: rig.node.append(path + "producers/" + "p" * n, b"p\n"), "ENOENT")
    rig.limit(255, lambda n: rig.node.append(path + "by-key/" + "k" * n, b"k\n"), "ENAMETOOLONG")

    def check(node):
        assert all("n" * 249 in os.listdir(node.path(kind)) for kind in kinds[:3])
        assert_eq(2, os.stat(node.path(path + "producers/" + "p" * 249)).st_size)
        assert_eq("k" * 255, json.loads(node.read(path + "0@1..json"))["key"])
    return check


@probe("Segment size", "Line in cluster/control, except create and erase",
       "delete-records or reassign lines per write")
def control(rig):
    rig.limit(2147483647, lambda n: rig.create("c", f"segment.bytes={n}"), "EINVAL", "segment")
    rig.limit(511, lambda n: rig.control("elect" + "c".rjust(n - 5)), "EINVAL")
    rig.node.append("topics/c/0", b"one\ntwo\n")
    rig.limit(1024, lambda n: rig.control(*["delete-records c 0 1"] * n), "EINVAL", "1024")
    rig.limit(1024, lambda n: rig.control(*["reassign c 0 3,2,1"] * n), "EINVAL", "1024")
    return lambda node: assert_eq(b"two\n", node.read("topics/c/0@earliest.."))


@probe("Users", "A password or token in cluster/users", "Passwords in one write to cluster/users")
def credentials(rig):
    def put(make):
        return lambda n: rig.node.append("cluster/users", lines_of(make(n)))

    rig.limit(255, put(lambda n: [user(0, name_len=n)]), "EINVAL")
    rig.limit(64, put(lambda n: [user(1, group_cnt=n)]), "EINVAL")
    rig.limit(16, put(lambda n: [user(2, token_cnt=n)]), "EINVAL")
    for field in ("password", "token"):
        rig.limit(512, put(lambda n, field=field: [f"long {field}={'s' * n}"]), "EINVAL")
    rig.limit(-16, put(lambda n: [f"short token={'s' * -n}"]), "EINVAL")
    rig.limit(16, put(lambda n: [f"p{i} password=secret" for i in range(n)]), "EMSGSIZE", "16")
    return has_lines("cluster/users", 21)


@probe("IDs or ranges in topicfs cert --uids or --gids")
def options(_rig):
    for option in ("--uids", "--gids"):
        for cnt in (64, 65):
            ranges = ",".join(f"{4000000000 + 4 * i}-{4000000001 + 4 * i}" for i in range(cnt))
            more = ("--uids", "1") if option == "--gids" else ()
            status, _ = run(TOPICFS, "cert", *more, option, ranges, "certs", "m@localhost",
                            status=None, cwd=CASE_DIR)
            assert_eq(cnt > 64, bool(status), f"failure of {option} with {cnt}")


@probe("Links")
def links(rig):
    def put(size):
        value = (("g" * 999 + ",") * 16).ljust(size, "g")
        rig.node.append("links/l0/config", lines_of(f"{name}={value}" for name in (
            "topics", "groups", "topics.exclude", "groups.exclude", "subjects")))

    for i in range(64):
        os.mkdir(rig.node.path(f"links/l{i}"))
    rig.limit(16384, put, "EINVAL", "16384")
    rig.rejects("ENOSPC", "64", os.mkdir, rig.node.path("links/more"))
    return lambda node: assert_eq(64, len(os.listdir(node.path("links"))))


@probe("Users", "Entries in cluster/quotas", long=True)
def users_and_quotas(rig):
    fill(rig, "cluster/users", [user(i) for i in range(20001)], "20000")
    rig.rejects("EINVAL", "255", rig.node.append, "cluster/quotas",
                b"user=%s connections=1\n" % (b"q" * 256))
    fill(rig, "cluster/quotas", [f"user={named('q', i, 255)} client-id={named('c', i, 255)} "
                                 "producer_byte_rate=1" for i in range(50001)], "50000")
    assert_eq(50000, rig.kafka().ask(48, 0, array() + b"\0").count(b"producer_byte_rate"))
    login = rig.keep(rig.web("--users").another(f"{19999:08}{15:08}"))
    wait_until(lambda: login.get("me").status == 200, PATIENCE_S, "the last token logs in")
    rig.take_snapshots()
    return lambda node: [has_lines("cluster/users", 20000)(node),
                         has_lines("cluster/quotas", 50000)(node)]


@probe("Rules in cluster/acls", "Filters with wildcards in one DeleteAcls request",
       "One change of users, ACLs or quotas", long=True)
def acls(rig):
    def delete(cnt, name):
        wildcard = {"ResourceTypeFilter": 1, "ResourceNameFilter": name, "PatternTypeFilter": 1,
                    "PrincipalFilter": None, "HostFilter": None, "Operation": 1,
                    "PermissionType": 1}
        got = rig.kafka().call("DeleteAcls", 2, Filters=[wildcard] * cnt)
        return [result["ErrorCode"] for result in got["FilterResults"]]

    def peak_kib():
        return int(re.search(r"VmHWM:\s*(\d+)", text_of(f"/proc/{rig.node.pid}/status"))[1])

    fill(rig, "cluster/acls", [f"allow User:{named('u', i, 250)} read topic {named('t', i, 249)}"
                               for i in range(100001)], "100000")
    assert_eq([0] * 10 + [POLICY_VIOLATION], delete(11, "none"))
    before = peak_kib()
    assert_eq([POLICY_VIOLATION] * 10, delete(10, None))
    assert peak_kib() - before < 200 * KIB, "the rejected change was built in memory"
    rig.take_snapshots()
    return has_lines("cluster/acls", 100000)


@probe("Partitions per topic", long=True)
def partitions(rig):
    def is_written():
        """A follower can need longer than replica.lag.time.max.ms to create so many logs."""
        try:
            rig.node.append("topics/wide/65535", b"last\n")
        except OSError as e:
            assert_eq(errno.EROFS, e.errno)
            return False
        return True

    rig.limit(65536, lambda n: rig.control(f"create wide num.partitions={n} replication.factor=2"),
              "EINVAL", "65536")
    rig.rejects("EPERM", "reduced", rig.node.append, "topics/wide/config", b"num.partitions=65535")
    wait_whole(rig.cluster)
    wait_until(is_written, PATIENCE_S, "the last partition has both replicas")
    (described,) = rig.kafka().call("Metadata", 1, Topics=[{"Name": "wide"}])["Topics"]
    assert_eq(65536, len(described["Partitions"]))
    # If one of two replicas is left, a new leader cannot confirm the end, so the read names it.
    return lambda node: assert_eq(b"last\n", node.read("topics/wide/65535@0..1"))


@probe("Idempotent producers remembered per partition", long=True)
def producers(rig):
    """A new replica gets the full table of producers together with the largest batch."""
    def produce(client, ids, sequence=0):
        for number in ids:
            client.send(0, 3, produce_body(b"once", large_batch([b"p"], (number, 0, sequence))))
        return {error_at(client.receive(), -22) for _ in ids}

    rig.create("once")
    client = rig.kafka(rig.leader("once"))
    for first in range(0, 65600, 200):
        assert_eq({0}, produce(client, range(first, first + 200)))
    assert_eq({0}, produce(client, [65599]))
    assert_eq(0, client.produce(b"once", large_batch([b"x" * 999] * 66000 + [b""] * 100000,
                                                     attributes=ZSTD), 7))
    rig.node.append("topics/once/0", b"end\n")
    rig.control("delete-records once 0 65600")
    wait_until(lambda: all(node.status("once")[0]["start"] == "65600" for node in rig.cluster), 60)
    return lambda node: assert_eq(166001, node.read("topics/once/0@earliest..").count(b"\n"))


@probe("Replicas per partition, and voters per cluster")
def replicas(rig):
    """Three brokers cannot host five replicas, but the error shows that the number is valid."""
    rig.rejects("EINVAL", "to 5", rig.control, "create r replication.factor=6")
    rig.rejects("EINVAL", "3 brokers", rig.control, "create r replication.factor=5")


@probe("Changes waiting for an offline audit topic", long=True)
def audit(rig):
    def change_mode(mode):
        os.chmod(rig.node.path("topics/mine"), mode)

    rig.control("audit start")
    name = wait_until(lambda: [t for t in os.listdir(rig.node.path("topics")) if "audit" in t])[0]
    rig.cluster.wait_in_sync(name)
    rig.node.append(f"topics/{name}/config", b"min.insync.replicas=3\n")
    as_user(BOB, os.mkdir, rig.node.path("topics/mine"))
    rig.cluster[3].kill()
    for first in range(0, 63000, 1000):
        rig.node.append("cluster/acls", lines_of(f"allow User:1 read topic t{first + i}"
                                                 for i in range(1000)))
        if first == 49000:
            as_user(BOB, change_mode, 0o700)
    rig.rejects("ENOSPC", "cannot be audited", as_user, BOB, change_mode, 0o750)
    rig.cluster[3].start()
    wait_audited(rig)
    return has_lines(f"topics/{name}/0", 63000, b'"acl.change"')


run_probes()
