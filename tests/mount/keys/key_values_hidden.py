#!/usr/bin/env python3
# A broker that cannot see its writers still stores only whole values, and reports failures.
from t import *

if os.geteuid():
    skip("needs root")
with Broker(under=("unshare", "--pid", "--fork", "--kill-child")) as broker:
    make_topic("t", 1, "key.index=true", "max.message.bytes=100")
    run("exec 3> t/keys/k/value; printf a >&3; /bin/echo -n b >&3; printf c >&3")
    run("sh -c '{ /bin/echo -n d; /bin/echo e; } > t/keys/k/value'")
    with open(topic("t/keys/k/value"), "wb") as f:
        f.write(b"f")
    assert_eq(b"abc\nde\nf\n", read("t/keys/k/all"))
    fd = os.open(topic("t/keys/k/value"), os.O_WRONLY | os.O_TRUNC)
    os.write(fd, b"x" * 100)
    assert_errno("EMSGSIZE", os.close, fd)
    assert_eq(b"f\n", read("t/keys/k/value"))
    os.kill(serving(broker.process.pid), signal.SIGTERM)
    assert_eq(0, broker.process.wait(STOP_S))
    broker.process = None
