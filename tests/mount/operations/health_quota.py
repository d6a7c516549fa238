#!/usr/bin/env python3
# flags: waits
"""`health` names a user whom a quota delays, but not to other users. The metrics count the wait."""
from health import await_clear, await_problem
from openmetrics import read_metrics
from quotas import *

prepare_users()
with Broker():
    make_topic("t")
    os.chmod(topic("t"), 0o777)
    set_quotas(f"user={ANNA} producer_byte_rate=1")
    as_user(ANNA, write_to, topic("t/0"), b"x" * 999 + b"\n")
    with start_as(ANNA, write_to, topic("t/0"), b"waits\n") as writer:
        wait_until(lambda: throttled("producer_byte_rate"))
        await_problem("user-throttled", f"users/{ANNA}", "producer_byte_rate=1 ")
        assert "user-throttled" in as_user(ANNA, text_of, MNT + "/health")
        assert "user-throttled" not in as_user(BOB, text_of, MNT + "/health")
        set_quotas(f"remove user={ANNA}")
        writer.result()
    await_clear("user-throttled")
    assert_eq(1, read_metrics(MNT)[0]['topicfs_publish_stage_seconds_count{stage="throttle"}'])
