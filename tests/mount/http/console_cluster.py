#!/usr/bin/env python3
# flags: slow timeout=180
# On any broker's mount, the console shows the whole cluster: the incoming throughput, the lag of
# groups, and what is unavailable when a broker is down.
from browser import Browser
from three import *
from web import *

LINES = b"a line\n" * 10


def cell(page, row, column):
    return page.js("""const [name, column] = arguments;
        const row = [...document.querySelectorAll("tr")]
            .find((one) => one.querySelector("th")?.textContent === name);
        return row?.children[column].textContent""", row, column)


with Cluster("--set", "request.timeout.ms=3000") as cluster:
    cluster[1].append("cluster/control", b"create orders num.partitions=3\n")
    cluster.wait_in_sync("orders")
    os.mkdir(cluster[1].path("groups/billing"))
    cluster[1].append("groups/billing/seek", b"orders earliest\n")
    for partition in range(3):
        cluster[1].append(f"topics/orders/{partition}", LINES)
    here, there, dead = sorted(cluster, key=lambda node: b"_lag_records{" in node.read("metrics"))
    here.append("cluster/control", b"create single replication.factor=1\n")
    here.append("cluster/control", b"reassign single 0 %d\n" % dead.number)
    wait_until(lambda: here.status("single")[0]["replicas"] == str(dead.number), 30)
    with Web(mount=here.mnt) as web, Browser(web.port) as page:
        # Each broker leads one partition, and every byte is counted once.
        def bytes_in(node):
            return int(re.search(rb'in_bytes_total{topic="orders"} (\d+)', node.read("metrics"))[1])
        total = sum(map(bytes_in, cluster))
        assert 0 < total <= 3 * len(LINES), total
        wait_until(lambda: total == sum(
            s["in_bytes"] for s in web.get("cluster/stats").json["stats"]
            if s.get("topic") == "orders" and "in_bytes" in s), 30)
        page.go("#/groups")
        wait_until(lambda: cell(page, "billing", 3) == "30", 20, "the lag is told")
        sampled = "return import('./samples.js').then((m) => Object.keys(m.lagPoints('billing')))"
        wait_until(lambda: len(page.js(sampled)) == 3, 20, "another broker's group is sampled")
        summed = "return import('./samples.js').then((m) => m.lastSample().bytesIn)"
        wait_until(lambda: page.js(summed) == total, 20, "the bytes of all brokers are sampled")
        page.click("billing")
        legend = "return [...document.querySelectorAll('.legend li')].map((e) => e.textContent)"
        wait_until(lambda: page.js(legend) == [f"orders {p} 10" for p in range(3)], 20, "a chart")

        # Another broker leads this partition, and counts its incoming records.
        page.js("location.hash = '#/topics'")
        dead.kill()
        part = next(part["partition"] for part in here.status("orders")
                    if part["leader"] == str(there.number))
        wait_until(lambda: here.append(f"topics/orders/{part}", LINES)
                   or cell(page, "orders", 5) not in (None, "–", "0"), 30, "records come in")
        p99 = "return import('./samples.js').then((m) => m.lastSample().publishP99)"
        wait_until(lambda: there.append(f"topics/orders/{part}", LINES) or page.js(p99), 30,
                   "another broker's latency is sampled")
        page.js("location.hash = '#/'")
        page.see("2 of 3")
        page.see_health(here.mnt)
        wait_until(lambda: len(re.findall(r"\d\.\d+\.\d+\s+\d+% of ", page.text())) == 2, 20,
                   "the version and the disk use of the running brokers")

        # The topics that miss the broker are in its row.
        rows = """return [...document.querySelectorAll("td.problem:not([data-problem^=disk])")]
            .map((e) => [...e.parentNode.querySelectorAll("a")].map((a) => a.hash))"""
        links = {f"#/brokers/{dead.number}", "#/topics/orders", "#/topics/single"}
        wait_until(lambda: [links <= set(row) for row in page.js(rows)] == [True], 20, "one row")
        page.inspect("problems")

        # A move away from the broker that is down stays in progress.
        page.click(f"brokers/{dead.number}")
        page.see("Move")
        wait_until(lambda: cell(page, "orders 0", 1) == "down")
        page.js("location.hash = '#/topics/single?find=x'")
        page.see('partition 0 of "single" is offline')
        page.js("history.back()")
        page.click("Move single 0")
        page.click("Start move")
        page.see("The partition is already on these brokers")
        page.fill("Preferred leader", f"broker {there.number}")
        page.click("Start move")
        page.see(f"Move single 0 to broker {there.number}")
        page.see("Stalled, because the partition has no leader")
        move, = web.get("cluster/operations").json["operations"]
        assert_eq(("single", 0, [there.number]),
                  (move["topic"], move["partition"], move["replicas"]))
        dead.start()
        page.see("Finished the move of single 0")
        page.see("No moves are in progress")
        assert_eq(str(there.number), here.status("single")[0]["replicas"])

        # A filter reads partitions that other brokers host.
        here.append("topics/single/0", b'{"n":1}\n{"n":2}\n')
        page.js("location.hash = '#/topics/single?filter=value.n>1'")
        page.see("1 record found in 2 scanned")

        # A move does not replace one that has happened since its dialog opened.
        page.go(f"#/brokers/{there.number}")
        page.click("Move orders 0")
        first, second, third = here.status("orders")[0]["replicas"].split(",")
        page.fill("Preferred leader", f"broker {second}")
        page.fill("Replica 2", f"broker {first}")
        here.append("cluster/control", f"reassign orders 0 {third},{second},{first}\n".encode())
        page.click("Start move")
        page.see("has changed meanwhile")
        page.click("Cancel")

        # A move whose target dies can be canceled.
        here.append("topics/single/0", LINES * 20000)
        here.append("cluster/control", b"set leader.replication.throttled.rate=0\n"
                    b"set follower.replication.throttled.rate=0\n")
        here.append("cluster/control", b"reassign single 0 %d\n" % dead.number)
        dead.kill()
        page.go(f"#/brokers/{there.number}")
        page.see(f"Stalled, because broker {dead.number} is down")
        page.click("Cancel the move of single 0")
        page.click("Cancel move")
        page.see("No moves are in progress")
        assert_eq(str(there.number), here.status("single")[0]["replicas"])
        assert_eq(400, web.post("topics/single/reassignments",
                                {"partition": 0, "cancel": True}).status)

        # Without a quorum, polling adds no errors.
        wait_until(lambda: any(b"_lag_records{" in node.read("metrics") for node in (here, there)))
        last, coordinator = sorted((here, there),
                                   key=lambda node: b"_lag_records{" in node.read("metrics"))
        with Web(mount=last.mnt) as lasts:
            coordinator.kill()
            wait_until(lambda: last.read("cluster/controller").startswith(b"id=0"), 30)
            page.base = f"http://127.0.0.1:{lasts.port}/"
            page.go("#/groups/billing")
            page.see("Cannot load this page")
            errors = last.read("errors")
            taken = "return import('./samples.js').then((m) => m.lastSample()?.time ?? 0)"
            since = wait_until(lambda: page.js(taken), 60)
            wait_until(lambda: page.js(taken) > since, 60)
            assert_eq(errors, last.read("errors"))
            page.leave()
