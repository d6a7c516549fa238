#!/usr/bin/env python3
# A broker checks its store once, in the background, and reports a failure. It accepts appends
# meanwhile, and does not load libcurl. An invalid URL stops it without showing a password.
from buckets import *

for url, why in (("s3://key:hidden@logs", "credentials"), ("file://hidden", "absolute path"),
                 ("https://hidden/logs", "remote.storage.endpoint"), ("s3://a/../hidden", "'..'")):
    done = subprocess.run([TOPICFS, "broker", "--data", DATA, "--set", f"remote.storage.url={url}"],
                          capture_output=True, text=True, check=False, timeout=STOP_S)
    assert done.returncode == 2 and why in done.stderr and "hidden" not in done.stderr, done

with S3Server() as server, Proxy(server.port) as proxy:
    proxy.inject("GET", "hold")
    with Broker(*as_options(*s3_settings(proxy.endpoint, "s3://absent"))) as broker:
        wait_until(lambda: proxy.held)
        make_topic("t")
        append("t/0", b"one\n")
        proxy.release()
        wait_until(lambda: errors_lines("ENXIO.*s3://absent: the bucket absent does not exist"))
        assert_eq(b"one\n", read("t/0"))
        assert b"libcurl" not in run("cat", f"/proc/{broker.pid}/maps")
        (helper,) = [pid for pid in helpers(broker.pid) if name_of_process(pid) == "topicfs-bucket"]
        assert SECRET.encode() not in run("cat", f"/proc/{helper}/cmdline", LOG, f"{MNT}/errors")
        assert "/dev/fuse" not in open_paths(helper)
    assert has_ended(helper)
    assert_eq({"GET": 1}, proxy.counts)
