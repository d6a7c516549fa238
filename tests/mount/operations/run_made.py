#!/usr/bin/env python3
# The script behind `make run` prints working addresses for the API and the console, and all of its
# processes stop together.
from links import enter_network
from t import *
from web import Client

ROOT = os.environ["SOURCE"]


def said() -> str:
    with open("log.run", encoding="utf-8") as log:
        return log.read()


enter_network()  # Its default ports may be in use on this machine.
os.chdir(CASE_DIR)
with open("log.run", "wb") as log:
    made = subprocess.Popen([f"{ROOT}/packaging/tools/run", TOPICFS, "made", "kept"], stderr=log)
try:
    ready = wait_until(lambda: re.search(r"http://127\.0\.0\.1:(\d+)/\n", said()), READY_S, "URL")
    wait_until(lambda: "Ctrl-C stops it" in said(), READY_S, "the broker is ready")
    client = Client(int(ready[1]))
    os.makedirs("made/topics/hello")
    assert_eq(201, client.post("topics/hello/messages", {"value": "hello, world"}).status)
    assert b"<title>" in client.get("/").body
    client.close()
    with open("made/topics/hello/0", "rb") as f:
        assert_eq(b"hello, world\n", f.read())
finally:
    made.terminate()
    assert_eq(0, made.wait(STOP_S), "status")
