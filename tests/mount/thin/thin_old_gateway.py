#!/usr/bin/env python3
# A thin client recognizes the rejection of a gateway of 0.4.0 as final.
from thin import *

allow_log("login.*failed")
with (Broker(), Beside("http", "--data", DATA, *gateway_options(), mount=None,
                       binary=release("47e0a9ce")) as gateway,
      open(token_file(), encoding="utf-8") as token):
    make_topic("t")
    make_group("q", "mode=queue")
    append("t/0", b"job\n")
    worker = subprocess.Popen(
        [TOPICFS, "work", "--url", f"https://127.0.0.1:{gateway.port}", "--ca-file", CA_FILE, "q",
         "t", "--", "cat"], env=os.environ | {"TOPICFS_TOKEN": token.read()},
        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert_eq(b"job", worker.stdout.read(3))
    os.truncate(TOKENS, 0)
    assert b"login was rejected" in worker.communicate(timeout=30)[1]
    assert_eq(1, worker.returncode)
