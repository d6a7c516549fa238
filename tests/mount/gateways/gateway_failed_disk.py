#!/usr/bin/env python3
# flags: timeout=120
# A broker stops after a disk error while an HTTP append waits for its sync. Another replica has
# the record, so the gateway must neither repeat the append nor say that nothing was stored.
from three import *
from web import Web, refused

if os.geteuid():
    skip("strace cannot be attached here")
os.environ["TOPICFS_REFUSE"] = "io_uring"
allow_log("ERROR")
with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    dying = next(node for node in cluster if node is not leader)
    wait_until(lambda: re.search(rb"\ntopicfs_journal_bytes [1-9]", dying.read("metrics")), 60,
               "the journal is in use")
    with Web(mount=dying.mnt) as web:
        assert_eq(201, web.post("topics/t/messages?sync=true", {"value": "0"}).status)
        cluster.converge("t")
        with subprocess.Popen(["strace", "-f", "-o", "/dev/null", "-p", str(dying.pid),
                               "-e", "inject=fsync,fdatasync,pwrite64,pwritev,pwritev2:error=EIO",
                               "-P", dying.data + "/journal", "-P", dying.data + "/t-0"],
                              stderr=subprocess.PIPE) as disk:
            assert b"attached" in disk.stderr.readline()
            problem = web.post("topics/t/messages?sync=true", {"value": "1"})
            disk.wait(30)
        assert_eq("unknown", refused(504, problem)["outcome"])
    assert dying.process.wait(30)
    wait_until(lambda: leader.read("topics/t/0") == b"0\n1\n", 30)
