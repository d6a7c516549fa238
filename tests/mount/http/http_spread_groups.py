#!/usr/bin/env python3
# flags: slow timeout=120
# The group routes work at every gateway when different brokers coordinate the groups. A member
# continues across the switch, and committed offsets survive the crash of a coordinator.
from three import *
from openmetrics import read_metrics
from web import *

GROUPS = [f"g{i}" for i in range(9)]


def shares():
    return [read_metrics(node.mnt)[0]["topicfs_groups_coordinated"] for node in cluster]


def consume(web, group, last):
    """Polls until that value arrives. Uncommitted records may be delivered again."""
    values = []
    while last not in values:
        answer = web.poll(f"topics/t/messages?group_id={group}&client_id=c&timeout=20000")
        assert answer.status == 200 and answer.json["messages"], f"{answer!r}"
        values += [m["value"] for m in answer.json["messages"]]
    return values


def commit(web, group, offset):
    return web.post(f"consumer-groups/{group}/offsets",
                    {"topic": "t", "partitions": [{"partition": 0, "offset": offset}]})


def succeeds(answer):
    assert answer.status // 100 == 2, f"{answer!r}"
    return answer


def assert_groups(web, committed, end, members):
    listed = web.get("consumer-groups").json["consumer_groups"]
    assert_eq([(group, members, end - committed) for group in GROUPS],
              [(row["group_id"], row["members"], row["lag"]) for row in listed])
    for group in GROUPS:
        told = succeeds(web.get(f"consumer-groups/{group}")).json
        assert_eq((members, committed, end),
                  (len(told["members"]), told["lag"][0]["committed"], told["lag"][0]["end"]))
    consumers = succeeds(web.get("topics/t/consumers")).body.decode()
    assert_eq(GROUPS, re.findall(r'"group_id":"(\w+)"', consumers))


with Cluster() as cluster, Mount("client", [each.port for each in cluster]) as client:
    webs = [Web(mount=each.mnt) for each in (client, *cluster)]
    first = webs[0]
    os.mkdir(client.path("topics/t"))
    client.append("topics/t/0", b"a\nb\n")
    for name in GROUPS[:5]:
        assert_eq(["a", "b"], consume(first, name, "b"))
        succeeds(commit(first, name, 2))
    client.append("cluster/control", b"spread\n")
    for name in GROUPS[5:]:
        succeeds(first.post("consumer-groups", {"group_id": name}))
        succeeds(first.post(f"consumer-groups/{name}/seek", {"topic": "t", "position": "latest"}))
    wait_until(lambda: sorted(found := shares())[1] and sum(found) == len(GROUPS), 30,
               "several brokers coordinate groups")
    client.append("topics/t/0", b"c\nd\n")
    for name in GROUPS:
        assert_eq(["c", "d"], consume(first, name, "d"))
        succeeds(commit(first, name, 3))
    cluster.converge("t")
    wait_until(lambda: all(row["members"] == 1 for row in
                           first.get("consumer-groups").json["consumer_groups"]))
    for each in webs:
        assert_groups(each, 3, 4, 1)
        for name in GROUPS:
            refused(400, commit(each, name, 5), "beyond the end")
            refused(409, each.ask("DELETE", f"consumer-groups/{name}"), "member")
            refused(409, each.post(f"consumer-groups/{name}/seek",
                                   {"topic": "t", "position": "earliest"}), "member")

    victim = cluster[max(zip(shares(), NODES))[1]]
    webs.pop(victim.number).stop()
    victim.kill()
    client.append("topics/t/0", b"e\n")
    for name in GROUPS:
        assert consume(first, name, "e") in (["d", "e"], ["e"])
        succeeds(commit(first, name, 5))
    webs.pop(0).stop()
    cluster.converge("t")
    wait_until(lambda: not any(row["members"] for row in
                               webs[0].get("consumer-groups").json["consumer_groups"]))
    for each in webs:
        assert_groups(each, 5, 5, 0)
    for name in GROUPS:
        succeeds(webs[0].ask("PATCH", f"consumer-groups/{name}",
                             {"config": {"session.timeout.ms": 600000}}))
        succeeds(webs[1].post(f"consumer-groups/{name}/seek", {"topic": "t", "position": "1"}))
    assert_groups(webs[0], 1, 5, 0)
    for name in GROUPS:
        succeeds(webs[1].ask("DELETE", f"consumer-groups/{name}"))
    assert_eq([], webs[1].get("consumer-groups").json["consumer_groups"])
    for each in webs:
        each.stop()
