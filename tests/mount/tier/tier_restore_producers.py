#!/usr/bin/env python3
# flags: slow timeout=180
"""After a restore, a producer of lines resumes exactly, and a JSON producer skips nothing."""
import glob
import json
import shutil

from three import *

STORE = f"{CASE_DIR}/store"
URL = f"file://{STORE}"
OPTIONS = ("--set", f"remote.storage.url={URL}", "--set", "remote.snapshot.interval.ms=20")
CNT = 300
LINES = [b"line %d\n" % i for i in range(CNT)]
JSONS = [b'{"key":"%d","value":"%d"}\n' % (i, i) for i in range(CNT)]
SOURCES = {"lines/producers/a": LINES, "jsons/producers/b.json": JSONS}


def write(mount, path, data):
    with open(f"{mount}/{path}", "ab", buffering=0) as file:
        assert_eq(len(data), file.write(data))


def size(mount, name):
    return os.stat(f"{mount}/topics/{name}").st_size


def ship(mount, cnt, extra=0):
    """Sends what is missing of the first lines, and some bytes of the next one."""
    for name, lines in SOURCES.items():
        end = len(b"".join(lines[:cnt])) + extra
        write(mount, f"topics/{name}", b"".join(lines)[size(mount, name):end])


def set_both(mount, text):
    for name in ("lines", "jsons"):
        write(mount, f"topics/{name}/config", text)


def create(mount):
    for name in (b"lines num.partitions=1", b"jsons num.partitions=3"):
        write(mount, "cluster/control",
              b"create %s remote.storage.enable=true remote.upload.interval.ms=20\n" % name)


def await_records(cnt):
    wait_until(lambda: b" %d records in " % cnt in
               run(TOPICFS, "verify", URL, status=None, cwd="/")[1],
               limit_s=60, what="the backup")


def await_snapshot(mount):
    """The first snapshot may have read the producers before the call."""
    def has(marker):
        with open(max(glob.glob(f"{glob.escape(STORE)}/snapshots/*/0000*"), key=os.path.getmtime),
                  "rb") as file:
            return marker.encode() in file.read()

    for _ in range(2):
        name = os.urandom(8).hex()
        os.mkdir(f"{mount}/groups/{name}")
        wait_until(lambda marker=name: has(marker), limit_s=60, what="a snapshot")


def fall_behind(mount):
    """The store gets 100 lines of each producer, and their positions after 200."""
    ship(mount, 50, extra=3)
    write(mount, "topics/lines/0", b"another writer\n")
    ship(mount, 100)
    await_records(201)
    set_both(mount, b"remote.upload.interval.ms=3600000\n")
    ship(mount, 150, extra=3)
    ship(mount, 200, extra=3)
    await_snapshot(mount)


def restore(data):
    shutil.rmtree(data, ignore_errors=True)
    return run(TOPICFS, "restore", "--from", URL, "--data", data, "--take-over", "--yes",
               cwd="/").decode()


def check_behind(mount, said):
    assert_eq(len(b"".join(LINES[:100])), size(mount, "lines/producers/a"))
    position = size(mount, "jsons/producers/b.json")
    assert 0 < position <= len(b"".join(JSONS[:100])), position
    assert f"producer b.json resumes at byte {position};" in said, said
    assert "producer a " not in said, said


def check_complete(mount):
    ship(mount, CNT)
    with open(f"{mount}/topics/lines/0", "rb") as file:
        assert_eq(b"".join(LINES), file.read().replace(b"another writer\n", b""))
    with open(f"{mount}/topics/jsons/all.json", "rb") as file:
        assert_eq(set(range(CNT)), {int(json.loads(line)["value"]) for line in file})


def one_broker():
    with Broker(*OPTIONS, "--set", "remote.shutdown.timeout.ms=0"):
        create(MNT)
        make_topic("private")
        write(MNT, "topics/private/producers/c", b"not tiered")
        fall_behind(MNT)
    run("grep", "-rq", "not tiered", STORE, status=1, cwd="/")
    said = restore(DATA)
    with Broker(*OPTIONS):
        check_behind(MNT, said)
        ship(MNT, 250, extra=3)
        sizes = [size(MNT, name) for name in SOURCES]
    # A clean shutdown has uploaded everything, so both resume exactly.
    assert "duplicates" not in restore(DATA)
    with Broker(*OPTIONS):
        assert_eq(sizes, [size(MNT, name) for name in SOURCES])
        check_complete(MNT)


def three_brokers():
    with Cluster(*OPTIONS) as cluster:
        mount = cluster[1].path("")
        write(mount, "cluster/control", b"spread\n")
        create(mount)
        cluster.wait_in_sync("lines")
        cluster.wait_in_sync("jsons")
        fall_behind(mount)
        kill_together(*cluster)
        for node in cluster:
            node.wipe()
        said = restore(cluster[2].data)
        for node in cluster:
            node.start()
        for node in cluster:
            node.wait_ready()
        cluster.wait_in_sync("lines")
        cluster.wait_in_sync("jsons")
        check_behind(mount, said)
        check_complete(mount)


for part in (one_broker, three_brokers):
    shutil.rmtree(STORE, ignore_errors=True)
    os.mkdir(STORE)
    part()
