#!/usr/bin/env python3
# A mirror keeps its records and stops if its source is deleted, recreated, replaced or overtaken by
# retention. Only a repartition topic follows the source's log start.
from health import await_clear, await_problem
from sites import *

with Site("a") as a, Site("b") as b:
    source, mirror = a.any, b.any
    for name in "gone", "late", "empty", "app-repartition", "taken":
        a.create(name)
        if name != "empty":
            source.append(f"topics/{name}/0", b"0\n1\n2\n")
    b.create("taken")
    link = b.link(a, "topics=.*")
    link.wait_copied(a, "gone", "late", "empty", "app-repartition")
    link.wait_state("taken", "conflict")
    await_problem("mirror-stopped", "links/l", "topic taken", mirror.mnt)
    link.fails("EEXIST", "topic taken has no mirror", "promote all")
    os.rmdir(mirror.path("topics/taken"))
    link.wait_copied(a, "taken")
    await_clear("mirror-stopped", mount=mirror.mnt)

    source.append("cluster/control", b"delete-records app-repartition 0 2\n")
    source.append("cluster/control", b"delete-records late 0 2\n")
    wait_until(lambda: mirror.status("app-repartition")[0]["start"] == "2")
    assert_eq("0", mirror.status("late")[0]["start"])

    link.do("pause")
    for name in "late", "empty", "app-repartition":
        source.append(f"topics/{name}/0", b"a\nb\nc\n")
        end = a.ends(name)[0]
        source.append("cluster/control", f"delete-records {name} 0 {end - 1}\n".encode())
    link.do("resume")
    assert "offsets 3 to 4" in link.wait_state("late", "overtaken")[0]["reason"]
    link.wait_state("empty", "overtaken")
    await_problem("mirror-stopped", "topics/empty", "overtaken", mirror.mnt)
    link.wait_ends("app-repartition", [6])
    wait_until(lambda: b"overtaken" in mirror.read("errors"))
    assert_eq(2, link.metric("mirror_partitions", ',state="overtaken"'))
    link.fails("EBUSY", "late-0 is overtaken", "promote late")
    link.fails("EINVAL", "no partition", "accept gone")
    link.do("accept late")
    link.wait_ends("late", [6])
    assert_eq([0, 1, 2, 5], [record["offset"] for record in b.records("late")])
    link.wait_state("empty", "overtaken")

    # One acceptance covers one gap.
    link.do("pause late")
    source.append("topics/late/0", b"d\ne\n")
    source.append("cluster/control", b"delete-records late 0 7\n")
    link.do("resume late")
    link.wait_state("late", "overtaken")

    os.rmdir(source.path("topics/gone"))
    link.wait_state("gone", "deleted")
    a.create("gone")
    source.append("topics/gone/0", b"x\n" * 10)
    link.wait_state("gone", "recreated")
    link.fails("ENOENT", "was recreated", "promote gone")
    assert_eq(b"0\n1\n2\n", mirror.read("topics/gone/0"))
    os.rmdir(mirror.path("topics/gone"))
    link.wait_copied(a, "gone")

    # After a rehearsed failover, a new link must not pass over the topics that it cannot copy.
    link.do("failover all")
    os.rmdir(link.path(""))
    os.rmdir(mirror.path("topics/taken"))
    link = b.link(a, "topics=.*")
    link.wait_state("gone", "conflict")
    await_problem("mirror-stopped", "links/l", "a topic of this name exists", mirror.mnt)
    link.fails("EEXIST", "has no mirror", "promote all")
    link.wait_copied(a, "taken")

    source.stop()
    source.wipe()
    source.start()
    source.wait_ready()
    a.create("taken")
    source.append("topics/taken/0", b"x\n" * 10)
    link.wait(lambda: "cluster" in link.head()["reason"], "the link rejects another cluster")
    assert_eq(1, link.metric("link_failing"))
    assert_eq([3], b.ends("taken"))
    link.do("failover all")
    assert b"not copied: topic gone: a topic of this name" in mirror.read("links/l/report")
