#!/usr/bin/env python3
# flags: slow timeout=180 repeat=limits-shared
# The limits that users share hold on three brokers. A user who has reached one does not keep
# another user from getting a share, and what they admit survives failovers.
import fcntl

from files_wire import Files
from limits import *
from share_client import Session

CARL = 5003
SHARE, RESERVED = 65536, 61440
TEXT = {"Content-Type": "text/plain"}


def run_as(uid: int, call, *args):
    with start_as(uid, call, *args) as child:
        return child.result(6 * PATIENCE_S)


def hold_as(rig: Rig, uid: int, call, *args) -> None:
    """A process makes the call, and stays until the probe ends."""
    def hold():
        call(*args)
        os.write(done, b"x")
        signal.pause()

    ready, done = os.pipe()
    rig.enter_context(start_as(uid, hold))
    os.close(done)
    assert os.read(ready, 100), "the call failed"
    os.close(ready)


def web_as(rig: Rig, uid: int, *options: str):
    return rig.keep(rig.web("--tokens", TOKENS, *options).another(str(uid)))


def kafka_as(rig: Rig, uid: int, *options: str):
    port = rig.gateway(Kafka, rig.node, "--tokens", TOKENS, *options).port
    return rig.keep(ShareClient(port, str(uid), str(uid)))


def owned(rig: Rig, kind: str):
    """The kernel serializes mkdir in a directory, so each mount creates a third."""
    def create(node):
        for i in range(node.number - 1, SHARE, 3):
            os.mkdir(node.path(f"{kind}/{named('n', i, 249)}"))

    for child in [rig.enter_context(start_as(BOB, create, node)) for node in rig.cluster]:
        child.result(6 * PATIENCE_S)
    rig.rejects("ENOSPC", "65536", run_as, BOB, os.mkdir, rig.node.path(kind + "/more"))
    run_as(ANNA, os.mkdir, rig.node.path(kind + "/nanna"))
    return lambda node: assert_eq(SHARE + 1, sum(n[0] == "n" for n in os.listdir(node.path(kind))))


@probe("Topics, groups and subjects that a user owns", long=True)
def topics(rig):
    return owned(rig, "topics")


@probe("Topics, groups and subjects that a user owns", long=True)
def groups_and_subjects(rig):
    checks = [owned(rig, kind) for kind in ("groups", "schemas")]
    return lambda node: [check(node) for check in checks]


@probe("Schemas in those subjects, including soft-deleted ones", long=True)
def schemas(rig):
    def add(uid, first, end):
        for i in range(first, end):
            register(rig.node, f"s{uid}-{i}/1.json",
                     '{"title":"' + f"{uid}-{i}".ljust(512 * KIB - 12, "x") + '"}')

    for uid in (ANNA, BOB):
        run_as(uid, add, uid, 0, 64)
        run_as(uid, os.unlink, rig.node.path(f"schemas/s{uid}-0/1"))
        rig.rejects("ENOSPC", "limit", run_as, uid, add, uid, 64, 65)
    rig.rejects("ENOSPC", "limit", run_as, CARL, add, CARL, 0, 1)
    rig.take_snapshots()
    return lambda node: assert_eq(126, node.read("cluster/schemas").count(b"size=524288"))


@probe("HTTP connections", "Kafka connections")
def connections(rig):
    def is_served(uid):
        with contextlib.suppress(ConnectionError, AssertionError):
            return bool(kafka_as(rig, uid, "--max-connections", "3").ask(3, 1, bytes(4)))
        return False

    users = [BOB] * 4 + [ANNA] * 3
    assert_eq([200] * 3 + [503] + [200] * 3,
              [web_as(rig, uid, "--max-connections", "3").get("topics").status for uid in users])
    assert_eq([True] * 3 + [False] + [True] * 3, [is_served(uid) for uid in users])


@probe("Connections to a broker's socket", "Descriptors of a gateway")
def descriptors(rig):
    def connect(uid):
        rig.keep(Files(rig.node.data + "/socket", (uid, uid, [])).socket)

    rig.create("d")
    rig.node.append("cluster/acls", b"allow User:* read topic d\n")
    bob, pid = web_as(rig, BOB), rig.web("--tokens", TOKENS).process.pid
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (160, 160))
    answers = (bob.get(f"topics/d/messages?group_id=b{i}&timeout=0") for i in range(160))
    assert b"too many open files" in next(a for a in answers if a.status != 200).body
    assert_eq(200, web_as(rig, ANNA).get("topics/d/messages?group_id=a&timeout=0").status)
    rig.close()
    rig.node.argv[:0] = ["prlimit", "--nofile=512:512"]
    rig.node.restart()
    del rig.node.argv[:2]
    for _ in range(360):
        connect(BOB)
    assert_errno("EMFILE", connect, BOB)
    connect(ANNA)
    rig.close()
    rig.node.restart()


@probe("HTTP request bodies in flight", long=True)
def bodies(rig):
    """Each upload holds 64 MiB while it waits for the user's byte rate."""
    rig.create("t")
    rig.node.append("cluster/acls", b"allow User:* write topic t\n")
    set_quotas(f"user={BOB} producer_byte_rate=1", mount=rig.node.mnt)
    body, bob = (b"x" * 999 + b"\n") * 40000, web_as(rig, BOB)
    for _ in range(4):
        web_as(rig, BOB).http.request("POST", "/api/v1/topics/t/messages", body[:-1], TEXT | {
            "Authorization": f"Bearer {BOB}", "Content-Length": str(len(body))})
    wait_until(lambda: bob.ask("POST", "topics/none/messages", "x", TEXT).status == 503, 60)
    assert_eq(201, web_as(rig, ANNA).ask("POST", "topics/t/messages", "x", TEXT).status)
    return has_records("t", 1)


@probe("HTTP group members", "Share sessions", long=True)
def members(rig):
    def join(client, i):
        path = f"topics/t/messages?group_id=g{i // 64}&client_id=c{i}&timeout=0"
        return client.ask("GET", path, check=False)

    def open_session(client, i):
        session = Session(client, "q", f"m{i}", "t", partitions=())
        session.fetch()
        return session.response["ErrorCode"]

    rig.create("t")
    rig.node.append("cluster/acls", b"allow User:* read topic t\nallow User:* read group *\n")
    for name in ["q", *(f"g{i}" for i in range(65))]:
        os.mkdir(rig.node.path("groups/" + name))
        rig.node.append(f"groups/{name}/config",
                        b"mode=queue" if name == "q" else b"session.timeout.ms=600000")
    bob = web_as(rig, BOB)
    assert_eq({200}, {join(bob, i).status for i in range(4096)})
    assert b"limit of 4096 group members" in join(bob, 4096).body
    assert_eq(200, join(web_as(rig, ANNA), 4096).status)
    bob = kafka_as(rig, BOB)
    assert_eq({0}, {open_session(bob, i) for i in range(4096)})
    assert_eq((133, 0), (open_session(bob, 4096), open_session(kafka_as(rig, ANNA), 0)))


@probe("Open files per mount", long=True)
def files(rig):
    def open_many(cnt):
        for _ in range(cnt):
            os.open(rig.node.path("topics/t/0"), os.O_RDONLY)

    rig.create("t")
    for _ in range(30):
        hold_as(rig, BOB, open_many, 245760 // 30)
    assert_errno("ENFILE", run_as, BOB, open_many, 1)
    run_as(ANNA, open_many, 1)


@probe("Locks and lock waiters per mount", long=True)
def locks(rig):
    def lock(name, cnt):
        fd = os.open(rig.node.path(f"topics/l/{name}"), os.O_RDONLY)
        for i in range(cnt):
            fcntl.lockf(fd, fcntl.LOCK_SH, 1, 2 * i)

    rig.create("l", "num.partitions=61")
    hold_as(rig, BOB, lambda: [lock(i, RESERVED // 60) for i in range(60)])
    assert_errno("ENOLCK", run_as, BOB, lock, 60, 1)
    run_as(ANNA, lock, 60, 1)


run_probes()
