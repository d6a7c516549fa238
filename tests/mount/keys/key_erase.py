#!/usr/bin/env python3
# flags: timeout=240
# An erasure hides a key's records from every interface at once. When `status` shows that it is
# complete, no file of a broker or of the object store has them, even if a broker was down. The
# other records and the producers' state stay.
import glob
import json
import os
import pathlib

from backups import OPTIONS, STORE
from clients import batch_of
from kafka_wire import Connection, fetch_body, fetched
from sites import Mount, Node, Site
from t import CASE_DIR, allow_log, assert_eq, assert_errno, run, skip, wait_until
from web import Web

if os.geteuid():
    skip("needs root")

KEY = b"ben smith"
ERASE = b"erase t %ben%20smith\n"
WRITES = """set -e
echo secret-synced |
    dd of=topics/t/keys/%ben%20smith/all oflag=append conv=notrunc,fsync status=none
printf '%s\n' '{"key":"ann","value":"kept-1"}' '{"key":"ben smith","value":"secret-producer"}' \
    '{"value":"kept-2"}' > topics/t/producers/p.json
mkdir transactions/x
exec 3<> transactions/x/control
echo begin >&3
echo '{"key":"ben smith","value":"secret-transaction"}' >> transactions/x/topics/t/0.json
echo kept-3 >> transactions/x/topics/t/0
echo commit >&3"""
KEPT = b"kept-1\nkept-2\nkept-3\n\n"
READS = """set -e
cat topics/t/0 topics/t/all topics/t/0@0.. topics/t/0@-4..
dd if=topics/t/0 bs=3 status=none
jq -r '.value // ""' topics/t/all@earliest..json"""


def leftovers(*directories: str) -> list[str]:
    found = run("grep", "-rsl", "secret-", *directories, status=None, cwd="/")[1].decode()
    packed = [path for each in directories
              for path in glob.glob(f"{glob.escape(each)}/**/*.data.zst", recursive=True)
              if b"secret-" in run("zstd", "-dcq", path, status=None, cwd="/")[1]]
    return found.splitlines() + packed


def check_hidden(node: Node, group: str) -> None:
    assert_eq(KEPT * 6, run("bash", "-c", READS, cwd=node.mnt))
    assert_eq(b"\n", node.read("topics/t/keys/%ben%20smith/all"))
    assert_errno("ENOENT", node.read, "topics/t/keys/%ben%20smith/value")
    run("python3", "-c", f"import shutil; shutil.copyfile('topics/t/0', '{CASE_DIR}/copy')",
        cwd=node.mnt)
    assert_eq(KEPT, pathlib.Path(CASE_DIR, "copy").read_bytes())
    for name, mode in (group, b"stream"), (group + "-queue", b"queue"):
        node.make_group(name)
        if mode == b"queue":
            node.append(f"groups/{name}/config", b"mode=queue\n")
        assert_eq(KEPT, run("head", "-n", "4", f"groups/{name}/topics/t", cwd=node.mnt))


def check_kafka(port: int) -> None:
    batches = fetched(Connection(port).ask(1, 10, fetch_body(b"t", 0, 10)), 10)
    assert_eq([b"kept-1", b"kept-2", b"kept-3", None], [r.value for b in batches for r in b])


def check_rejections(site: Site) -> None:
    node = site.any
    site.create("plain")
    for error, line in (("ENOTSUP", b"erase plain ben\n"), ("ENOENT", b"erase ben t\n"),
                        ("EINVAL", b"erase t ben smith\n"), ("EINVAL", b"erase t\nben\n"),
                        ("EINVAL", b"erase t %ben%2\n"), ("EINVAL", b"flush\nerase t ben\n"),
                        ("ENAMETOOLONG", b"erase t " + b"ben" * 400 + b"\n")):
        assert_errno(error, node.append, "cluster/control", line)
    os.chmod(node.path("topics/t"), 0o777)
    result = run("setpriv", "--reuid=2500", "--regid=2500", "--clear-groups", "bash", "-c",
                 "{ echo erase t ben > cluster/control; } 2>&1", status=1, cwd=node.mnt)
    assert b"Permission denied" in result, result


def is_erasing(site: Site) -> bool:
    return "erasing" in site.any.status("t")[0]


def check(site: Site, via: Node) -> None:
    site.any.append("cluster/control", b"audit start\n")
    site.create("t", 1, "key.index=true", "remote.storage.enable=true",
                "remote.upload.interval.ms=20")
    check_rejections(site)
    run("bash", "-c", WRITES, cwd=site.any.mnt)
    size = os.stat(site.any.path("topics/t/producers/p.json")).st_size
    numbered = batch_of([b"secret-kafka" * 300], 7, 0, 0, key=KEY, compression=4)
    assert_eq(0, Connection(site.ports[1]).produce(b"t", numbered, 7))
    site.converge("t")
    wait_until(lambda: leftovers(STORE), 30, "the upload")
    assert all(leftovers(node.data) for node in site)
    assert b"secret-kafka" in via.read("topics/t/0")

    down = site[3] if len(site.nodes) > 1 else None
    if down:
        down.kill()
        wait_until(lambda: "3" not in site[1].status("t")[0]["isr"], 30)
        via.append("cluster/control", ERASE)
    else:
        with Web(mount=via.mnt) as web:
            answer = web.ask("DELETE", "topics/t/keys/ben%20smith/messages")
            assert_eq(204, answer.status, repr(answer))
    check_hidden(via, "early")
    check_kafka(site.ports[1])
    if down:
        wait_until(lambda: site[1].status("t")[0]["erasing_on"] == "3", 90)
        with Web(mount=via.mnt) as web:
            partition = web.get("topics/t").json["partitions"][0]
        assert_eq((1, ["3"]), (partition["erasing"], partition["erasing_on"]))
        assert_eq([], leftovers(site[1].data, site[2].data))
        down.start()
        down.wait_ready()
        assert b"secret-" not in run("cat", "topics/t/0", status=None, cwd=down.mnt)[1]
    wait_until(lambda: not is_erasing(site), 90, "the erasure")
    assert_eq([], leftovers(STORE, *(node.data for node in site)))

    site[1].restart(kills=True)
    site.wait_gateways()
    site.converge("t")
    wait_until(lambda: not Connection(site.ports[1]).produce(b"t", numbered, 7), 30, "the retry")
    assert_eq(size, os.stat(site.any.path("topics/t/producers/p.json")).st_size)
    check_hidden(site[1], "late")
    check_kafka(site.ports[1])
    audit = site.any.read("topics/__topicfs_audit/0")
    assert_eq([{"partition": 0, "tombstone": 7}],
              [r["details"] for r in map(json.loads, audit.splitlines())
               if r["action"] == "topic.erase"])
    for node in site:
        assert b"ben" not in audit + pathlib.Path(node.log).read_bytes()


os.chmod(CASE_DIR, 0o755)
allow_log("deleted|erase|topic|permission")
SETTINGS = (*OPTIONS, "--set", "journal.bytes=1048576", "--set", "remote.snapshot.retention.ms=50")
os.mkdir(STORE)
with Site("a", 1, *SETTINGS) as single:
    check(single, single[1])
run("rm", "-r", *glob.glob(f"{glob.escape(STORE)}/*"), cwd="/")
with Site("b", 3, *SETTINGS) as three, Mount("web", [node.port for node in three]) as client:
    check(three, client)
