#!/usr/bin/env python3
# flags: slow
"""The console shows how many records of a queue are available, leased and delayed, and who
holds a hung job."""
from browser import Browser
from t import *
from web import *


def tiles():
    return page.js("""return Object.fromEntries([...document.querySelectorAll(".tile")]
        .map((tile) => [tile.firstChild.textContent, tile.children[1].textContent]))""")


with Broker(), Web() as web, Browser(web.port) as page:
    make_topic("jobs", 2)
    make_group("q", "mode=queue")
    append("jobs/0", b"a\nb\nc\nd\n")
    append("jobs/after/1h", b"e\nf\n")
    with opened(group("q/topics/jobs"), os.O_RDONLY) as worker:
        os.read(worker, 100)
        page.go("#/groups/q")
        wanted = {"Lag": "6", "Available": "3", "Leased": "1", "Delayed": "2"}
        wait_until(lambda: wanted.items() <= tiles().items(), 30, "the tiles")
        assert_eq(["3", "1"], page.js(
            """return [...document.querySelector("tbody tr").cells].slice(5, 7)
                .map((cell) => cell.textContent)"""))
        page.see("jobs 0 0 for ")
        page.see(f"pid {os.getpid()} on ")
        get("q/topics/jobs@take=1,lease=1h")
        put("q/config", "max.poll.interval.ms=100\n")
        wait_until(lambda: tiles()["State"] == "Hung job", 30, "the problem replaces the state")
        page.see("Leases without a member")
        page.go("#/groups")
        page.see("Hung job")
        page.miss("Stable")
