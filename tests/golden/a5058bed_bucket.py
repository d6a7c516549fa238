#!/usr/bin/env python3
# flags: timeout=120
# The object stores that a broker and a cluster of release a5058bed have written can be mounted and
# restored. lib/releases.py has the contents and the checks.
from clients import Kafka
from lib import releases as golden
from t import CASE_DIR, TOPICFS, run
from three import BucketMount

golden.isolate()
for name, cnt, how in (("single-clean", 1, ["--copy"]),
                       ("cluster-killed", 3, ["--take-over", "--yes"])):
    shown, cluster = golden.unpack("a5058bed", name), golden.brokers(cnt)
    for node in cluster:
        node.wipe()
    with BucketMount("bucket", golden.URL) as mount:
        golden.check_tiered(mount, shown)
    one = cluster[1]
    original = run(TOPICFS, "restore", "--from", golden.URL, "--list", cwd=CASE_DIR)[:32].decode()
    run(TOPICFS, "restore", "--from", golden.URL, "--data", one.data, *how, cwd=CASE_DIR)
    with cluster, Kafka("--users", mount=one.mnt) as gateway:
        golden.wait_until_online(cluster)
        for node in cluster:
            golden.check_tiered(node, shown)
        golden.check_metadata(one, shown, gateway)
        golden.check_uploads(one)
    if how == ["--copy"]:
        run(TOPICFS, "restore", "--from", golden.URL, "--remove", original, "--yes", cwd=CASE_DIR)
    golden.verify(golden.URL, *(node.data for node in cluster))
