#!/usr/bin/env python3
# A reload rereads the settings. An invalid setting does not stop the broker, and neither does a
# change that has not been reloaded yet. The previous process's settings stay in effect.
from t import *

CONFIG = CASE_DIR + "/broker.conf"


def write_config(text):
    with open(CONFIG, "w") as f:
        f.write(text)


def partitions():
    """Returns the number of partitions that a new topic gets."""
    make_topic("t")
    cnt = sum(name.isdigit() for name in os.listdir(topic("t")))
    os.rmdir(topic("t"))
    return cnt


write_config("num.partitions=2\n")
with Broker("--config", CONFIG) as broker:
    assert_eq(2, partitions())
    for cnt in (3, 4):
        write_config(f"num.partitions={cnt}\n")
        run(TOPICFS, "reload", MNT, cwd="/")
        assert_eq(cnt, partitions(), "after a reload")
        write_config("num.partition=9\n")
        run(TOPICFS, "reload", MNT, cwd="/", status=1)
        assert_eq(cnt, partitions(), "after a reload with a wrong setting")
        os.kill(broker.pid, signal.SIGKILL)
        assert_eq(cnt, partitions(), "after a kill")
