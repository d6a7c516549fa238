#!/usr/bin/env python3
# A half-written schema can be completed after the broker is killed. Open files and the subject's
# directory survive too.
from t import *

TEXT = b'{"type":"object","required":["n"]}\n'

with Broker() as broker:
    subject = MNT + "/schemas/order"
    os.mkdir(subject)
    os.chdir(subject)
    for version in range(1, 6):
        fd = os.open(str(version), os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        for i in range(0, len(TEXT), 12):
            os.write(fd, TEXT[i:i + 12])
            os.kill(broker.pid, signal.SIGKILL)
        os.close(fd)
        with open(str(version), "rb") as f:
            assert_eq(TEXT.strip(), f.read().strip())
    assert_eq([str(i) for i in range(1, 6)], sorted(os.listdir(".")))
    assert_eq(subject, os.getcwd())
    make_topic("t", 1, "schema=order")
    os.kill(broker.pid, signal.SIGKILL)
    assert_errno("EBADMSG", append, "t/0", b"{}\n")
    os.chdir("/")
