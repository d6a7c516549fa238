#!/usr/bin/env python3
# A file:// store keeps the contract, syncs before it responds, stays inside its directory and
# cleans up. Its process is restarted if it dies, and ends with its client.
from buckets import *

ROOT = f"{CASE_DIR}/store"
URL = f"remote.storage.url=file://{ROOT}"

with Client(URL) as client:
    assert_eq([], helpers(client.process.pid), "the process starts on demand")
    for op in GET, PUT, DELETE, LIST:
        client.fails("ENXIO", "does not exist; create or mount it", op, "a")
    os.makedirs(f"{ROOT}/.tmp")
    run("touch .tmp/new; touch -d yesterday .tmp/old", cwd=ROOT)
    check_contract(client)
    assert_eq(b".\n./.tmp\n./.tmp/new\n", run("find", cwd=ROOT))

    keys = sorted(f"p{end}/{i}" for end in ("", "-q", "0") for i in range(400))
    run("mkdir p p-q p0; xargs touch", stdin="\n".join(keys).encode(), cwd=ROOT)
    assert client.call(LIST, "").has_more
    assert_eq(keys, client.keys())

    os.symlink(CASE_DIR, f"{ROOT}/link")
    client.fails("EIO", "cannot write", PUT, "link/outside")
    assert not os.path.exists(f"{CASE_DIR}/outside")

    (first,) = helpers(client.process.pid)
    os.kill(first, signal.SIGSTOP)
    number = client.submit(PUT, "again", data=b"1")
    client.counts(PUT)
    os.kill(first, signal.SIGKILL)
    assert_eq(None, client.result(number).err)
    (second,) = helpers(client.process.pid)

client = Client(URL)
assert_eq(b"1", client.call(GET, "again").data)
(third,) = helpers(client.process.pid)
client.process.kill()
client.process.wait()
wait_until(lambda: has_ended(second) and has_ended(third))

TRACE = f"{CASE_DIR}/trace"
with Client(URL, under=("strace", "-fyqq", "-o", TRACE, "-e", "fsync,renameat,renameat2")) as c:
    c.call(PUT, "d/e/f")
with open(TRACE, encoding="utf-8") as f:
    calls = re.findall(r"fsync\(\d+<.*/store(/\.tmp|.*?)(?:/\w{32})?>|(rename)at", f.read())
assert_eq(["/.tmp", "", "/d", "rename", "/d/e"], ["".join(call) for call in calls])
