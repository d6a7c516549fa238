#!/usr/bin/env python3
# Turning key.index off does not start to expire the records of a topic without its own limit.
from t import *


def limit(name):
    return int(re.search(rb"^retention\.ms=(.*)", read(f"{name}/config"), re.M)[1])


with Broker():
    for name, own, change, wanted in (("off", (), ("key.index=false",), -1),
                                      ("reset", (), ("key.index=", "retention.ms="), -1),
                                      ("own", ("retention.ms=5000",), ("key.index=false",), 5000),
                                      ("both", (), ("key.index=false", "retention.ms=7000"), 7000)):
        make_topic(name, 1, "key.index=true", *own)
        configure(name, *change)
        assert_eq(wanted, limit(name), name)
    configure("off", "key.index=false", "retention.ms=")
    assert_eq(7 * 86400 * 1000, limit("off"))
