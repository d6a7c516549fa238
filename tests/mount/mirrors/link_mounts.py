#!/usr/bin/env python3
# A client-only mount manages links as a broker's mount does. A restricted mount and a bucket mount
# cannot change them.
from three import *

CERTS, STORE = CASE_DIR + "/certs", f"file://{CASE_DIR}/store"
os.mkdir(CASE_DIR + "/store")
run(TOPICFS, "cert", "--uids", "all", CERTS, "1@127.0.0.1", "full@127.0.0.1", cwd="/")
run(TOPICFS, "cert", "--uids", "1000", CERTS, "web@127.0.0.1", cwd="/")

with (Cluster("--certs", CERTS, "--set", f"remote.storage.url={STORE}", "--set",
              "remote.snapshot.interval.ms=20", nodes=(1,), listed=(1,)) as cluster,
      Mount("full", [cluster[1].port], "--certs", CERTS, "--name", "full") as full):
    broker = cluster[1]
    os.mkdir(full.path("links/old"))
    assert_errno("EINVAL", full.append, "links/old/control", b"start\n")
    assert b"bootstrap.servers" in full.read("errors")
    full.append("links/old/config", b"bootstrap.servers=127.0.0.1:%d\n" % free_ports(1)[0])
    config = full.read("links/old/config")
    assert config.startswith(b"bootstrap.servers="), config
    assert_eq(config, broker.read("links/old/config"))
    full.append("links/old/control", b"start\n")
    wait_until(lambda: b" state=failing " in full.read("links/old/status"))
    full.append("links/old/control", b"pause\n")
    assert b" state=paused " in broker.read("links/old/status")

    with Mount("web", [broker.port], "--certs", CERTS, "--name", "web") as web:
        assert_errno("EACCES", os.mkdir, web.path("links/new"))
        assert_errno("EACCES", os.rmdir, web.path("links/old"))
        assert_errno("EACCES", web.append, "links/old/config", b"topics=t\n")
        assert_errno("EACCES", web.append, "links/old/control", b"resume\n")

    broker.append("cluster/control",
                  b"create t remote.storage.enable=true remote.upload.interval.ms=1\n")
    broker.append("topics/t/0", b"x\n")
    wait_until(lambda: any(name.endswith(".snapshot") for _, _, names
                           in os.walk(CASE_DIR + "/store") for name in names))
    with BucketMount("bucket", STORE, "--set", "remote.snapshot.interval.ms=20") as bucket:
        wait_until(lambda: os.path.exists(bucket.path("topics/t")))
        assert_errno("EROFS", os.mkdir, bucket.path("links/new"))
        for name in os.listdir(bucket.path("links")):
            assert_errno("EROFS", bucket.append, f"links/{name}/control", b"resume\n")
            assert bucket.read(f"links/{name}/status").startswith(b"link=")
    assert_eq(config, broker.read("links/old/config"))
    os.rmdir(full.path("links/old"))
    assert_eq([], os.listdir(broker.path("links")))
