#!/usr/bin/env python3
# flags: slow timeout=120
# The manual's job service: a browser receives each step of a run once, although the worker is
# killed and the gateway restarts.
from browser import Browser
from three import *
from web import *

SOURCE = os.environ["SOURCE"]
# Runs the example, but hangs in its third step.
HANGING = (sys.executable, "-c", """
import runpy, signal, sys, time
steps = iter(range(3))
time.sleep = lambda _: next(steps) == 2 and signal.pause()
runpy.run_path(sys.argv.pop(1), run_name="__main__")""")


@contextlib.contextmanager
def worker(*wrapper):
    with subprocess.Popen([TOPICFS, "work", "--mount", MNT, "agents", "requests", "--", *wrapper,
                           f"{SOURCE}/examples/run-job.py", topic("runs")],
                          start_new_session=True) as process:
        try:
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)


with open(f"{SOURCE}/docs/guides/job-service.md", encoding="utf-8") as guide:
    script = re.search(r"(?ms)^```js\n(.*?)^```$", guide.read())[1]
address = reserved_address()
with Broker(), Browser(int(address.split(":")[1])) as page:
    make_topic("requests")
    make_topic("runs", 16, "key.index=true")
    make_group("agents", "mode=queue", "redelivery.backoff.ms=0")
    with Web(listen=address):
        page.go()
        page.js(script + "window.got = [];"
                "for (const id of ['a/1', 'a/2']) run(id, 'a b c d', (v) => got.push([id, v]))")
        # This stream loses its connection before its first event.
        page.js("window.idle = new EventSource('/api/v1/topics/runs/keys/idle/messages');"
                "idle.onmessage = (e) => { window.first = JSON.parse(e.data); idle.close(); }")
        wait_until(lambda: page.js("return idle.readyState === EventSource.OPEN"), 20)
        with worker(*HANGING):
            wait_until(lambda: len(page.js("return got")) == 2, 20)
    append("runs/by-key/idle", b"gap\n")
    with worker(), Web(listen=address) as web:
        wait_until(lambda: page.js("return window.first?.value") == "gap", 30)
        wait_until(lambda: page.js("return got.filter(([, v]) => v.done).length") == 2, 30)
        for name in "a/1", "a/2":
            assert_eq([*({"text": word} for word in "ABCD"), {"done": True}],
                      [value for key, value in page.js("return got") if key == name])
        assert_eq([], [line for line in page.complaints() if "net::ERR_" not in line])

        # The console finds a key that is older than the records which a search would scan.
        append("runs/by-key/other", b"x\n" * 11000)
        page.go("#/topics/runs")
        page.fill("Find", "a/1")
        page.fill("Search in", "Exact key")
        page.click("Show")
        page.see("5 records found in the key index")
        page.miss("Search further back")
        page.fill("Filter", 'value.text = "B"')
        page.click("Show")
        page.see("1 record found in the key index")

        # The index misses an Avro key, so the result offers a scan.
        assert_eq({"id": 1}, web.post("/subjects/id/versions", {"schema": '"string"'}).json)
        make_topic("mixed", 1, "key.index=true")
        sent = [{"key": key, "value": "x"} for key in ("\0\0\0\0\1\x08anna", "ben", "anna")]
        assert_eq(201, web.post("topics/mixed/messages", sent).status)
        page.go("#/topics/mixed?find=anna&where=key")
        page.miss("a/1")
        page.see("1 record found in the key index")
        page.see("finds only plain keys")
        page.click("Scan instead")
        page.see("2 records found in 3 scanned")
        page.miss("finds only plain keys")
        page.leave()
