"""Checks of the group requests, in every version and with edge values. They hold for topicfs and
for Apache Kafka, and run against both."""

from kafka_group_client import GroupClient, Subscriber, assignment, subscription
from kafka_wire import Transactional, settled
from t import assert_eq, wait_until

UNKNOWN_TOPIC, TOO_LARGE, ILLEGAL_GENERATION, INCONSISTENT, INVALID_GROUP = 3, 12, 22, 23, 24
UNKNOWN_MEMBER, REBALANCING, INVALID_REQUEST, NON_EMPTY, NOT_FOUND = 25, 27, 42, 68, 69
ID_REQUIRED, SUBSCRIBED, UNSTABLE, UNKNOWN_ID, STALE_EPOCH, BAD_REGEX = 79, 86, 88, 100, 113, 128
ALL_OPERATIONS = 3400
ODD_OFFSETS = [(0, 2**63 - 1, 7, "two\nlines\0"), (1, -1, -1, " é "), (2, -2**63, -5, "x" * 4096)]
ODD_IDS = ["a/b", "a_b", "a%2Fb", ".", "..", "two\nlines", "nul\0", "\x7f", "é" * 300,
           "x" * 249, "x" * 250, "x" * 32000 + "1", "x" * 32000 + "2"]


def nothing(partition: int) -> tuple:
    return partition, -1, -1, ""


def check_commits(c: GroupClient) -> None:
    for version in range(2, 11):
        name = f"v{version}"
        assert_eq([0, 0, 0], c.commit(name, "t", *ODD_OFFSETS, version=version))
        for read in range(1, 11):
            has_epoch = version >= 6 and read >= 5
            assert_eq([(p, o, e if has_epoch else -1, m) for p, o, e, m in ODD_OFFSETS],
                      c.fetch(name, "t", (0, 1, 2), version=read))
    for read in range(2, 11):
        assert_eq(ODD_OFFSETS, [(p, o, ODD_OFFSETS[p][2], m)
                                for p, o, _, m in c.fetch("v9", version=read)])
    assert_eq([0, TOO_LARGE, UNKNOWN_TOPIC, UNKNOWN_TOPIC, 0],
              c.commit("g", "t", (0, 1, -1, None), (1, 1, -1, "x" * 4097), (3, 1, -1, ""),
                       (-1, 1, -1, ""), (2, 5, -1, "")))
    assert_eq([(0, 1, -1, ""), (2, 5, -1, "")], c.fetch("g"))
    for missing in ("missing", "no/name", ""):
        assert_eq([UNKNOWN_TOPIC], c.commit("g", missing, (0, 1, -1, "")))
    assert_eq([nothing(0)], c.fetch("g", "missing"))
    assert_eq([nothing(-1), nothing(9)], c.fetch("g", "t", (-1, 9)))
    assert_eq([nothing(0)], c.fetch("nobody", "t", version=10))
    assert_eq([], c.fetch("nobody"))
    assert_eq([UNKNOWN_ID], c.commit("g", b"i" * 16, (0, 1, -1, ""), version=10))
    assert_eq([UNKNOWN_ID], c.fetch("g", b"i" * 16, version=10))
    for version, error in ((8, ILLEGAL_GENERATION), (9, NOT_FOUND)):
        assert_eq([error], c.commit("nobody", "t", nothing(0), version=version, generation=1))
    assert_eq([UNKNOWN_MEMBER], c.commit("g", "t", nothing(0), member="m", generation=1))
    groups = c.call("OffsetFetch", 8, Groups=[{"GroupId": g, "Topics": None}
                                              for g in ("g", "nobody", "v9")])["Groups"]
    assert_eq({"g": 1, "nobody": 0, "v9": 1}, {g["GroupId"]: len(g["Topics"]) for g in groups})
    assert_eq(("classic", "", "Empty"), c.listed()["g"])


def check_transaction(c: GroupClient) -> None:
    wait_until(lambda: not c.call("FindCoordinator", 3, Key="p", KeyType=1)["ErrorCode"], 60)
    wait_until(lambda: not c.call("InitProducerId", 0, TransactionalId="p",
                                  TransactionTimeoutMs=60000)["ErrorCode"], 60)
    producer = Transactional(c, b"p")
    assert_eq([0, 0, 0], c.commit_in(producer, "in/transaction", "t", *ODD_OFFSETS))
    assert_eq([UNSTABLE], c.fetch("in/transaction", "t", is_stable=True))
    assert_eq([nothing(0)], c.fetch("in/transaction", "t"))
    assert_eq(0, settled(producer.commit))
    wait_until(lambda: c.fetch("in/transaction", is_stable=True) == ODD_OFFSETS)
    assert_eq(("classic", "", "Empty"), c.listed()["in/transaction"])


def check_ids(c: GroupClient) -> None:
    names = ["", *ODD_IDS]
    for i, name in enumerate(names):
        assert_eq([0], c.commit(name, "t", (0, i, -1, "")))
    for i, name in enumerate(names):
        assert_eq([(0, i, -1, "")], c.fetch(name))
    assert set(names) <= set(c.listed())
    found = c.call("FindCoordinator", 6, CoordinatorKeys=names)["Coordinators"]
    assert_eq([(name, 0) for name in names], [(f["Key"], f["ErrorCode"]) for f in found])
    assert_eq(INVALID_GROUP, c.join("", b"")["ErrorCode"])
    assert_eq(INVALID_GROUP, c.heartbeat("", "m", 1))
    assert_eq(INVALID_GROUP, c.delete_offsets("", "t", 0))
    deleted = c.call("DeleteGroups", 2, GroupsNames=[*names, "no/body"])["Results"]
    assert_eq({"no/body": NOT_FOUND, **dict.fromkeys(names, 0)},
              {d["GroupId"]: d["ErrorCode"] for d in deleted})
    assert not set(names) & set(c.listed())


def described(c: GroupClient, group: str, version: int = 6) -> dict:
    return dict(c.call("DescribeGroups", version, Groups=[group],
                       IncludeAuthorizedOperations=True)["Groups"][0])


def check_classic(c: GroupClient) -> None:
    for version in range(7):
        got = c.call("FindCoordinator", version, Key="g", CoordinatorKeys=["g"])
        assert_eq(c.socket.getpeername()[1], got.get("Coordinators", [got])[0]["Port"])
        got = described(c, "nobody", version)
        assert_eq((NOT_FOUND if version == 6 else 0, "Dead"), (got["ErrorCode"], got["GroupState"]))
    for version in range(10):
        name, leave = f"join/{version}", min(version, 5)
        got = c.join(name, b"m", version, "connect")
        if version >= 4:
            assert_eq(ID_REQUIRED, got["ErrorCode"])
            got = c.join(name, b"m", version, "connect", MemberId=got["MemberId"])
        member = got["MemberId"]
        assert_eq((0, member, "p", [b"m"]), (got["ErrorCode"], got["Leader"], got["ProtocolName"],
                                             [m["Metadata"] for m in got["Members"]]))
        assert_eq(("classic", "connect", "CompletingRebalance"), c.listed()[name])
        assert_eq([REBALANCING], c.commit(name, "t", nothing(0), member=member, generation=1))
        got = c.call("SyncGroup", leave, GroupId=name, GenerationId=1, MemberId=member,
                     ProtocolType="connect", ProtocolName="p",
                     Assignments=[{"MemberId": member, "Assignment": b"\0a"}])
        assert_eq(b"\0a", got["Assignment"])
        assert_eq(0, c.heartbeat(name, member, 1, min(version, 4)))
        got = described(c, name, min(version, 6))
        assert_eq(("Stable", "connect", "p", [(member, b"m", b"\0a")]),
                  (got["GroupState"], got["ProtocolType"], got["ProtocolData"],
                   [(m["MemberId"], m["MemberMetadata"], m["MemberAssignment"])
                    for m in got["Members"]]))
        assert_eq(NON_EMPTY, c.delete_offsets(name, "t", 0))
        got = c.call("LeaveGroup", leave, GroupId=name, MemberId=member,
                     Members=[{"MemberId": member, "Reason": "done"}])
        assert_eq(0, got.get("Members", [got])[0]["ErrorCode"])
        got = c.join(name, b"m", version, "connect", MemberId=member)
        assert_eq(UNKNOWN_MEMBER, got["ErrorCode"])
        assert name in {g["GroupId"] for g in c.call("ListGroups", leave)["Groups"]}
        assert_eq(("classic", "connect", "Empty"), c.listed()[name])


def check_static_leader(c: GroupClient) -> None:
    wanted = subscription(["t"])
    who = c.lead("static", wanted, assignment(["t"]), GroupInstanceId="i")
    assert_eq(ALL_OPERATIONS, described(c, "static")["AuthorizedOperations"])
    assert_eq([0], c.commit("static", "u", (0, 1, -1, ""), **who))
    assert_eq([UNKNOWN_MEMBER], c.commit("static", "t", nothing(0)))
    assert_eq([UNKNOWN_MEMBER], c.commit("static", "t", nothing(0), GroupInstanceId="j", **who))
    assert_eq([SUBSCRIBED], c.delete_offsets("static", "t", 0))
    assert_eq([0, UNKNOWN_TOPIC], c.delete_offsets("static", "u", 0, 9))
    assert_eq([], c.fetch("static"))
    assert_eq(INCONSISTENT, c.join("static", b"", kind="connect")["ErrorCode"])
    assert_eq(INCONSISTENT, c.join("static", b"", Protocols=[])["ErrorCode"])
    assert_eq(INCONSISTENT, c.call("SyncGroup", 5, GroupId="static", MemberId=who["member"],
                                   GenerationId=1, ProtocolType="consumer",
                                   ProtocolName="other")["ErrorCode"])
    got = c.join("static", wanted, GroupInstanceId="i")
    assert_eq((1, got["MemberId"], 1, 1),
              (got["GenerationId"], got["Leader"], got["SkipAssignment"], len(got["Members"])))


def check_offset_delete(c: GroupClient) -> None:
    assert_eq(NOT_FOUND, c.delete_offsets("nobody", "t", 0))
    assert_eq([0, 0, 0], c.commit("deletes", "t", *ODD_OFFSETS))
    assert_eq([UNKNOWN_TOPIC], c.delete_offsets("deletes", "missing", 0))
    for _ in range(2):
        assert_eq([0, 0], c.delete_offsets("deletes", "t", 0, 1))
        assert_eq(ODD_OFFSETS[2:], c.fetch("deletes"))


def consumer_group(c: GroupClient, group: str, version: int = 1) -> dict:
    return dict(c.call("ConsumerGroupDescribe", version, GroupIds=[group])["Groups"][0])


def check_subscriber(c: GroupClient) -> None:
    name = "new/protocol"
    s = Subscriber(c, name, SubscribedTopicNames=["t", "l.g", "no/name"], InstanceId="a /b",
                   SubscribedTopicRegex="u| x", RackId="r", ServerAssignor="range")
    s.wait_for("t", "u")
    for version in (0, 1):
        got = consumer_group(c, name, version)
        (m,) = got["Members"]
        assert_eq(("Stable", "range"), (got["GroupState"], got["AssignorName"]))
        assert_eq((s.id, "a /b", "r", s.epoch, "c", "u| x"),
                  (m["MemberId"], m["InstanceId"], m["RackId"], m["MemberEpoch"], m["ClientId"],
                   m["SubscribedTopicRegex"]))
        assert {"t", "l.g"} <= set(m["SubscribedTopicNames"])
        for field in ("Assignment", "TargetAssignment"):
            assert_eq({(c.topic_id("t"), "t", (0, 1, 2)), (c.topic_id("u"), "u", (0,))},
                      {(t["TopicId"], t["TopicName"], tuple(sorted(t["Partitions"])))
                       for t in m[field]["TopicPartitions"]})
    assert_eq({name: ("consumer", "consumer", "Stable")}, c.listed(["sTABLE"], ["Consumer"]))
    assert_eq({}, c.listed(types=["share", "nonsense"]))
    assert name not in c.listed(["Empty"]) and name not in c.listed(types=["classic"])
    for offset in (5, 1):
        assert_eq([0], c.commit(name, "t", (0, offset, 0, ""), version=10, **s.who()))
    assert_eq([UNKNOWN_MEMBER], c.commit(name, "t", nothing(0)))
    assert_eq([STALE_EPOCH], c.commit(name, "t", nothing(0), member=s.id, generation=s.epoch + 1))
    assert_eq(STALE_EPOCH, c.fetch(name, MemberId=s.id, MemberEpoch=s.epoch + 1))
    assert_eq([(0, 1, 0, "")], c.fetch(name, MemberId=s.id, MemberEpoch=s.epoch))
    assert_eq([SUBSCRIBED], c.delete_offsets(name, "t", 0))
    # A heartbeat changes only the fields that it has.
    assert_eq(BAD_REGEX, s.beat(SubscribedTopicRegex="(", InstanceId="a /b"))
    assert_eq(0, s.beat(SubscribedTopicNames=["log"]))
    s.wait_for("log", "u")
    assert_eq(0, s.beat(SubscribedTopicRegex=""))
    s.wait_for("log")
    assert_eq(0, s.beat(SubscribedTopicNames=[]))
    s.wait_for()
    assert_eq([0], c.delete_offsets(name, "t", 0))


def check_older_epoch(c: GroupClient) -> None:
    """An older epoch stays valid for a partition that the member has had ever since."""
    s = Subscriber(c, "epochs", SubscribedTopicNames=["t"])
    s.wait_for("t")
    older = s.who()
    Subscriber(c, "epochs", SubscribedTopicNames=["u"]).wait_for("u")
    wait_until(lambda: not s.beat() and s.epoch > older["generation"], 60)
    assert_eq([0], c.commit("epochs", "t", (0, 1, -1, ""), **older))
    assert_eq(0, s.beat(SubscribedTopicNames=["log"]))
    s.wait_for("log")
    assert_eq([STALE_EPOCH], c.commit("epochs", "t", (0, 2, -1, ""), **older))
    producer = Transactional(c, b"epochs")
    assert_eq([ILLEGAL_GENERATION], c.commit_in(producer, "epochs", "t", (0, 2, -1, ""), **older))


def check_heartbeat_errors(c: GroupClient) -> None:
    def beat(version: int = 1, **changes) -> dict:
        return c.call("ConsumerGroupHeartbeat", version, **{
            "GroupId": "beats", "MemberId": "m", "RebalanceTimeoutMs": 60000,
            "SubscribedTopicNames": ["t"], "TopicPartitions": [], **changes})

    for change in ({"GroupId": ""}, {"MemberId": ""}, {"InstanceId": ""}, {"RackId": ""},
                   {"MemberEpoch": -2}, {"MemberEpoch": -3}, {"SubscribedTopicNames": None},
                   {"TopicPartitions": [{"TopicId": c.topic_id("t"), "Partitions": [0]}]}):
        assert_eq(INVALID_REQUEST, beat(**change)["ErrorCode"], str(change))
    assert_eq(112, beat(ServerAssignor="other")["ErrorCode"])
    got = beat(0, MemberId="")
    assert got["MemberId"] and not got["ErrorCode"]
    assert_eq(UNKNOWN_MEMBER, beat(MemberEpoch=1)["ErrorCode"])
    assert_eq(0, beat(MemberId=got["MemberId"], MemberEpoch=-1)["ErrorCode"])
    wait_until(lambda: c.listed()["beats"] == ("consumer", "consumer", "Empty"))
    assert_eq("Empty", consumer_group(c, "beats")["GroupState"])
    assert_eq([NOT_FOUND, NOT_FOUND, INVALID_GROUP],
              [consumer_group(c, name)["ErrorCode"] for name in ("nobody", "g", "")])
    # An empty group takes the type of its next member.
    c.lead("beats", subscription(["t"]), assignment(["t"]))
    assert_eq(("classic", "consumer", "Stable"), c.listed()["beats"])


def check_all(c: GroupClient) -> None:
    topics = {"t": 3, "u": 1, "log": 1}
    c.call("CreateTopics", 5, timeoutMs=60000, Topics=[
        {"Name": name, "NumPartitions": cnt, "ReplicationFactor": 1}
        for name, cnt in topics.items()])
    wait_until(lambda: not c.call("FindCoordinator", 3, Key="g")["ErrorCode"], 60)
    wait_until(lambda: c.fetch("g") == [] and all(any(c.topic_id(t)) for t in topics), 60)
    for check in (check_commits, check_transaction, check_ids, check_classic, check_static_leader,
                  check_offset_delete, check_subscriber, check_older_epoch, check_heartbeat_errors):
        check(c)
