"""Checks of a broker whose bucket has versioning or retention locks."""
from buckets import *
from openmetrics import read_metrics


def sweeping_broker(*settings):
    """A broker that deletes unused objects as soon as it can."""
    return Broker(*as_options(*settings, "log.retention.check.interval.ms=20",
                              "remote.snapshot.interval.ms=20", "remote.snapshot.retention.ms=0"))


def metric(name):
    return read_metrics(MNT)[0][f"topicfs_remote_{name}"]


def objects_of(client, name):
    return [key for key in client.keys("") if f"/topics/{name}/" in key]


def upload(name):
    make_topic(name, 1, "remote.storage.enable=true", "remote.upload.interval.ms=1")
    append(f"{name}/0", b"record\n")
    wait_until(lambda: b"upload_lag_bytes=0" in read(f"{name}/status"), 30, "the upload")


def check_sweep(client, name):
    upload(name)
    assert objects_of(client, name)
    os.rmdir(topic(name))
    append("../cluster/control", b"purge all\n")
    wait_until(lambda: not objects_of(client, name), 60, f"{name} is swept")


def assert_reported_once(regex):
    expect_log(regex)
    with open(LOG, encoding="utf-8") as log:
        assert_eq((1, 1), (len(errors_lines(regex)), len(re.findall(regex, log.read()))), regex)


def assert_no_outage():
    assert_eq((0, 0, []), (metric("unavailable"), metric("snapshots_failing"),
                           errors_lines("unavailable")))


def check_versioned(client):
    for name in "first", "second":
        check_sweep(client, name)
    assert_reported_once("is versioned, so deletions free no space")
    assert_no_outage()
