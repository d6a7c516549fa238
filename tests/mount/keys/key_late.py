#!/usr/bin/env python3
# A transaction stages a key before key.index is turned on, and commits afterwards. If the key is in
# the wrong partition, the record is kept and reads by key fail, even if all brokers crash at once.
from sites import *


def commit_late(name, partition):
    site.create(name, 2)
    with opened(node.path("transactions/x/control"), os.O_RDWR) as control:
        os.write(control, b"begin\n")
        node.append(f"transactions/x/topics/{name}/{partition}.json", b'{"key":"anna","value":1}\n')
        node.append(f"topics/{name}/config", b"key.index=true\n")
        os.write(control, b"commit\n")


def check_is_off(name):
    for reader in site:
        wait_until(lambda: b"key.index=false" in reader.read(f"topics/{name}/config"), 30)
        assert_errno("ENOTSUP", reader.read, f"topics/{name}/keys/anna/all")
        wait_until(lambda: reader.read(f"topics/{name}/0") == b"1\n", 30)
    assert_errno("EINVAL", node.append, f"topics/{name}/config", b"key.index=true\n")


for broker_cnt in 1, 3:
    with Site(f"s{broker_cnt}", broker_cnt, gateways=False) as site:
        node = site.any
        os.mkdir(node.path("transactions/x"))
        commit_late("right", 1)
        commit_late("wrong", 0)
        if broker_cnt == 1:
            assert_errno("ENOTSUP", node.read, "topics/wrong/keys/anna/value")
        check_is_off("wrong")
        assert any(b"belongs in another partition" in other.read("errors") for other in site)
        commit_late("crashed", 0)
        kill_together(*site)
        for other in site:
            other.start()
        for other in site:
            other.wait_ready()
        wait_until(lambda: not any("state" in part for other in site
                                   for name in ("right", "crashed")
                                   for part in other.status(name)), 60)
        check_is_off("crashed")
        wait_until(lambda: node.read("topics/right/keys/anna/all") == b"1\n", 30)
