#!/usr/bin/env python3
# A broker whose mount is already gone still finishes its work at shutdown. It says goodbye to a
# client on the socket, discards its incomplete line, and does not give up waiting for anything.
import os

import files_wire as w
from t import DATA, LOG, MNT, STOP_S, Broker, assert_eq, fail, make_topic, read, run


def unmount(broker):
    run("fusermount3", "-u", MNT)
    # This also removes the mount from any mount namespace that another case has just created.
    os.rmdir(MNT)
    assert_eq(0, broker.process.wait(STOP_S))


with Broker() as broker:
    for end in (Broker.stop, unmount):
        name = end.__name__
        make_topic(name)
        with w.Files(DATA + "/socket") as files:
            files.ask(w.OPEN, f"topics/{name}/0", flags=os.O_WRONLY)
            files.ask(w.WRITE, data=b"whole\nhalf")
            end(broker)
            try:
                fail(f"an unexpected response: {files.receive()}")
            except w.Signal as e:
                assert_eq(w.GOODBYE, e.args[0], f"the signal after {name}")
        with open(LOG, encoding="utf-8") as log:
            assert_eq([], [line for line in log if "shutdown stops waiting" in line])
        broker.start()
        assert_eq(b"whole\n", read(f"{name}/0"))
