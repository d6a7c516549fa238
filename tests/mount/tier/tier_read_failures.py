#!/usr/bin/env python3
# flags: slow timeout=180
# The table in docs/operations/tiered-storage.md. Each failure of the store gives each kind of
# reader the documented result, and `errors`, the log and a metric show the cause. No reader skips
# records.
import glob

from buckets import *
from clients import Kafka
from kafka_wire import Connection, Fetcher
from openmetrics import read_metrics
from queues import Worker, make_queue
from share_client import Session, ShareClient
from web import Web

LINES = b"".join(b"line %d\n" % n for n in range(1000))
NOT_LEADER, STORAGE_ERROR = 6, 56
Failure = collections.namedtuple("Failure", "name errno status cause regex")
UNAVAILABLE = "EHOSTUNREACH", 504, "unavailable"
DOWN = Failure("down", *UNAVAILABLE, "cannot read from the bucket: .*127.0.0.1")
DENIED = Failure("denied", *UNAVAILABLE, ".*access denied for s3:GetObject")
KMS = Failure("kms", *UNAVAILABLE, ".*KMS.DisabledException")
ARCHIVED = Failure("archived", *UNAVAILABLE, ".*InvalidObjectState")
MISSING = Failure("missing", "EIO", 500, "missing", r"missing object: .*\.data\.zst")
CORRUPT = Failure("corrupt", "EIO", 500, "corrupt", r"corrupt object: .*\.data\.zst")
RESPONSES = {DENIED: error(403, "AccessDenied"), KMS: error(400, "KMS.DisabledException"),
             ARCHIVED: error(403, "InvalidObjectState")}


def read_once(path):
    def call():
        with opened(path, os.O_RDONLY) as fd:
            return os.read(fd, 1 << 16)

    with Child(call) as child:
        return child.result(30)


def file_reader(mnt, f):
    assert_errno(f.errno, read_once, f"{mnt}/topics/{f.name}/0")


def group_reader(mnt, f):
    assert_errno(f.errno, read_once, f"{mnt}/groups/g-{f.name}/topics/{f.name}")


def has_stalled():
    """An unavailable store makes a queue's workers wait. Their requests still end."""
    return errors_lines("groups/q-.*cannot read from the bucket")


def queue_reader(mnt, f):
    if f.errno == "EIO":
        assert_errno("EIO", read_once, f"{mnt}/groups/q-{f.name}/topics/{f.name}")
        return
    with Worker(f"q-{f.name}", f.name) as worker:
        wait_until(lambda: worker.assert_idle() or has_stalled(), 30)
        worker.assert_idle()


def fetch(mnt, name):
    with Kafka(mount=mnt) as kafka, contextlib.closing(Connection(kafka.port)) as connection:
        fetcher, key = Fetcher(connection), (name.encode(), 0)

        def poll():
            got = fetcher.fetch({key: 0}, wait_ms=100).get(key)
            return got and (got.error or got.values)

        return wait_until(poll, 30, "a fetch returns records or an error")


def kafka_reader(mnt, f):
    assert_eq(STORAGE_ERROR if f.errno == "EIO" else NOT_LEADER, fetch(mnt, f.name))


def share_reader(mnt, f):
    with Kafka(mount=mnt) as kafka, contextlib.closing(ShareClient(kafka.port)) as client:
        client.beat(f"q-{f.name}", "m", 0, [f.name])
        session = Session(client, f"q-{f.name}", "m", f.name)
        wait_until(lambda: assert_eq([], session.fetch(MaxWaitMs=100)) or
                   session.errors().get(0) or has_stalled(), 30)
        assert_eq(NOT_LEADER if f.errno == "EIO" else 0, session.errors().get(0, 0))
        client.beat(f"q-{f.name}", "m", -1)


def assert_http_fails(mnt, f, *request):
    with Web(mount=mnt) as web:
        def poll():
            got = web.ask(*request)
            return (got.status != 200 or got.json["messages"]) and got

        response = wait_until(poll, 30, "a request returns records or an error")
    assert_eq(f.status, response.status, repr(response))
    assert re.search(f.regex, response.json["detail"]), response


def http_reader(mnt, f):
    assert_http_fails(mnt, f, "GET", f"topics/{f.name}/messages?partition=0&offset=0")


def http_group_reader(mnt, f):
    assert_http_fails(mnt, f, "GET", f"topics/{f.name}/messages?group_id=g-{f.name}&client_id=c")


def http_queue_reader(mnt, f):
    request = f"consumer-groups/q-{f.name}/receive", {"topic": f.name, "timeout": 100}
    if f.errno == "EIO":
        assert_http_fails(mnt, f, "POST", *request)
        return
    with Web(mount=mnt) as web:
        wait_until(lambda: assert_eq([], web.post(*request).json["messages"]) or has_stalled(), 30)


def metric(mnt, name):
    return read_metrics(mnt)[0][f"topicfs_{name}"]


def assert_reported(mnt, log, regex):
    with open(f"{mnt}/errors", encoding="utf-8") as errors:
        for text in errors.read(), log:
            assert re.search(regex, text), (regex, text)


def assert_visible(mnt, log, f):
    assert_reported(mnt, log, f"topics/{f.name}/0: a read failed: {f.regex}")
    assert_eq([f.cause], [cause for cause in ("unavailable", "missing", "corrupt")
                          if metric(mnt, f'remote_read_failures_total{{cause="{cause}"}}')])


@contextlib.contextmanager
def failing(f):
    ranges = {key: data for key, data in server.objects.copy().items()
              if f"/{f.name}/" in key and key.endswith(".data.zst")}
    proxy.is_down = f is DOWN
    proxy.rule = lambda method, path: RESPONSES.get(f) if method == "GET" else None
    for key, data in ranges.items():
        if f is MISSING:
            del server.objects[key]
        elif f is CORRUPT:
            server.objects[key] = data[:100] + b"corrupt" + data[107:]
    try:
        yield
    finally:
        proxy.is_down, proxy.rule = False, None
        server.objects.update(ranges)


def make_cold(name):
    make_topic(name, 1, "segment.bytes=1024", "remote.storage.enable=true", "local.retention.ms=1")
    append(f"{name}/0", LINES)
    wait_until(lambda: not glob.glob(f"{DATA}/{name}-0/{'0' * 20}.*"), 30, "eviction")
    make_group(f"g-{name}", "auto.offset.reset=earliest")


def check_cell(f, reader):
    """The restart empties the cache, `errors` and the metrics. A queue reads in the background, so
    it must not outlive its cell."""
    print(f.name, reader.__name__, flush=True)
    broker.stop()
    with open(LOG, encoding="utf-8") as log, failing(f):
        log.seek(0, os.SEEK_END)
        broker.start()
        make_queue(f"q-{f.name}")
        reader(MNT, f)
        assert_visible(MNT, log.read(), f)
        lost = f'topic_remote_lost_records{{topic="{f.name}"}}'
        wait_until(lambda: metric(MNT, lost) == (1000 if f.errno == "EIO" else 0) and
                   not metric(MNT, "remote_repairs_pending"), 30, "the lost records are counted")
    if reader is READERS[-1]:
        check_recovery(f.name)
    retry(os.rmdir, group(f"q-{f.name}"))


def retry(call, path):
    def attempt():
        with contextlib.suppress(OSError):
            return [call(path)]
        return None

    return wait_until(attempt, 30, path)[0]


def check_recovery(name):
    for path in topic(f"{name}/0"), *(group(f"{kind}-{name}/topics/{name}") for kind in "gq"):
        assert_eq(b"line 0", retry(read_once, path).splitlines()[0], path)
    with opened(f"{MNT}/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"repair-store\n")
    wait_until(lambda: metric(MNT, "remote_checked_bytes_total") and
               not metric(MNT, f'topic_remote_lost_records{{topic="{name}"}}') and
               not metric(MNT, "remote_repairs_pending"), 30, "the check finds every object")


def check_stale_mount(reader):
    """The mount serves its snapshot until the cluster deletes that snapshot's objects."""
    with BucketMount("bucket", f"s3://{BUCKET}/prod", *as_options(
            f"remote.storage.endpoint={proxy.endpoint}", "remote.snapshot.interval.ms=20")) as m:
        assert_eq(0, metric(m.mnt, "remote_mount_stale"))
        with failing(MISSING):
            proxy.rule = lambda method, path: RESPONSES[DENIED] if "list-type" in path else None
            wait_until(lambda: metric(m.mnt, "remote_mount_stale"), 30)
            assert_reported(m.mnt, m.said(), "stays at its snapshot.*s3:ListBucket")
            assert_eq(LINES, m.read("topics/down/0"))
            assert_eq(b"line 0", fetch(m.mnt, "down")[0])
            with Web(mount=m.mnt) as web:
                got = web.get("topics/down/messages?partition=0&offset=0").json
                assert_eq("line 0", got["messages"][0]["value"])
            assert_errno("EROFS", os.mkdir, m.path("groups/g"))
            reader(m.mnt, MISSING)
            assert_visible(m.mnt, m.said(), MISSING)
            proxy.rule = lambda method, path: error(404, "NoSuchBucket")
            wait_until(lambda: re.search("stays at.*does not exist", m.said()), 30, "a new cause")
        wait_until(lambda: not metric(m.mnt, "remote_mount_stale"), 30)


allow_log("EHOSTUNREACH|EIO|EACCES|ENXIO|EROFS")
READERS = (file_reader, group_reader, queue_reader, kafka_reader, share_reader, http_reader,
           http_group_reader, http_queue_reader)
with S3Server() as server, Proxy(server.port) as proxy:
    patient = as_options(*s3_settings(proxy.endpoint), "log.retention.check.interval.ms=50")
    hasty = (*patient, *as_options("request.timeout.ms=1000"))
    with Broker(*patient) as broker:
        for failure in DOWN, DENIED, KMS, ARCHIVED, MISSING, CORRUPT:
            make_cold(failure.name)
            broker.options = hasty if failure is DOWN else patient
            for kind in READERS[:1] if failure in (KMS, ARCHIVED) else READERS:
                check_cell(failure, kind)
    for kind in file_reader, kafka_reader, http_reader:
        check_stale_mount(kind)
