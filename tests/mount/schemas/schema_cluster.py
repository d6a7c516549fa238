#!/usr/bin/env python3
# flags: slow
# Schemas are the same on every mount of a cluster. A schema that is registered on one mount is
# enforced on all when cp returns, also for partitions that another broker leads, and after a crash.
from three import *

ORDER = b'{"type":"object","required":["n"],"properties":{"n":{"type":"integer"}}}\n'

with Cluster() as cluster:
    one, two, three = cluster
    os.mkdir(one.path("schemas/order"))
    with open(two.path("schemas/order/1"), "wb") as f:
        f.write(ORDER)
    for node in cluster:
        assert_eq(ORDER, node.read("schemas/order/1"))
        assert_eq(one.read("cluster/schemas"), node.read("cluster/schemas"))
    os.mkdir(three.path("topics/t"))
    three.append("topics/t/config", b"num.partitions=3\nschema=order\n")
    for node in cluster:
        for part in range(3):
            assert_errno("EBADMSG", node.append, f"topics/t/{part}", b'{"n":"1"}\n')
            node.append(f"topics/t/{part}", b'{"n":1}\n')
    # A schema close to the maximum size.
    os.mkdir(one.path("schemas/long"))
    text = b'{"enum":[%s]}' % b",".join(b'"%0100d"' % i for i in range(4900))
    with open(one.path("schemas/long/1"), "wb", buffering=1 << 20) as f:
        f.write(text)
    one.kill()
    assert_eq(text, two.read("schemas/long/1"))
    with open(two.path("schemas/order/2"), "wb") as f:
        f.write(b"true")
    three.append("topics/t/0", b'"one"\n')
    one.start()
    one.wait_ready()
    assert_eq(b"true", one.read("schemas/order/2"))
    one.append("topics/t/1", b'"two"\n')
    # A soft-deleted version is readable on every mount, until one of them purges it.
    os.unlink(two.path("schemas/long/1"))
    name = "schemas/@" + one.read("schemas/@deleted").decode().split("serial=")[1].strip()
    for node in cluster:
        assert node.read(name) == text
    os.unlink(three.path(name))
    assert_eq([b""] * 3, [node.read("schemas/@deleted") for node in cluster])
