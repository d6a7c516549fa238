"""Scenarios for compare.py: committed offsets and consumer groups."""
from clients import short
from compare import UNKNOWN_ID, scenario
from kafka_wire import array, pack
from t import wait_until

UNUSUAL = ("a/b", "..", "a b\n\0\u00e9", "%41", "g" * 1000)
MEMBER_ID_REQUIRED = 79


def commit(s, label, group, topic, request=None, **partition):
    s.ask(label, "OffsetCommit", GroupId=group, **request or {}, Topics=[{
        "Name": topic[0], "TopicId": topic[1], "Partitions": [{"CommittedOffset": 1} | partition]}])


def committed(s, label, group, topic=None, partitions=(0,)):
    topics = topic and [{"Name": topic[0], "PartitionIndexes": list(partitions)}]
    s.ask(label, "OffsetFetch", GroupId=group, Topics=topics, Groups=[
        {"GroupId": group, "Topics": topic and [topics[0] | {"TopicId": topic[1]}]}])


def listed(s, label, group, **filters):
    s.ask(label, "ListGroups", lambda response: response | {
        "Groups": [g for g in response["Groups"] if g["GroupId"] == group]}, **filters)


@scenario("FindCoordinator")
def find_coordinator(s):
    for label, key, kind in (("group", "g", 0), ("transaction", "x", 1), ("empty key", "", 0),
                             ("unusual key", "a/b\n", 0), ("unknown type", "g", 9)):
        s.ask(label, "FindCoordinator", Key=key, KeyType=kind, CoordinatorKeys=[key, "other"])
    s.ask("no keys", "FindCoordinator", Key="g")


@scenario("OffsetCommit", "OffsetFetch")
def offsets(s):
    topic, group, unknown = s.topic("t", records=2), s.name("g"), (s.name("none"), UNKNOWN_ID)
    committed(s, "unknown group", group, topic)
    for label, fields in (
            ("plain", {}), ("past the end", {"CommittedOffset": 2**63 - 1}),
            ("-1", {"CommittedOffset": -1}), ("negative", {"CommittedOffset": -2**63}),
            ("leader epoch", {"CommittedLeaderEpoch": 3}),
            ("null metadata", {"CommittedMetadata": None}),
            ("unusual metadata", {"CommittedMetadata": " a\0b\nc\\ \u00e9 "}),
            ("longest metadata", {"CommittedMetadata": "m" * 4096}),
            ("long metadata", {"CommittedMetadata": "m" * 4097}),
            ("unknown partition", {"PartitionIndex": 2})):
        commit(s, label, group, topic, **fields)
        committed(s, label, group, topic, (0, 1, 2))
    commit(s, "unknown topic", group, unknown)
    committed(s, "unknown topic", group, unknown)
    commit(s, "unknown member", group, topic, {"GenerationIdOrMemberEpoch": 5, "MemberId": "none"})
    commit(s, "member of an unknown group", s.name("none"), topic,
           {"GenerationIdOrMemberEpoch": 5, "MemberId": "none"})
    if s.versions["OffsetFetch"] >= 2:
        committed(s, "all topics", group)
    for label, name in (("empty ID", ""), *((f"ID {n[:9]!r}", s.name(n)) for n in UNUSUAL)):
        commit(s, label, name, topic)
        committed(s, label, name, topic)


@scenario("OffsetDelete", "DeleteGroups")
def deletion(s):
    topic, group = s.topic("t"), s.name("a/b")
    commit(s, "before a deletion", group, topic)
    for label, name in (("valid", group), ("unknown group", s.name("none")), ("empty ID", "")):
        s.ask(label, "OffsetDelete", GroupId=name, Topics=[
            {"Name": t, "Partitions": [{"PartitionIndex": n} for n in range(3)]}
            for t in (topic[0], s.name("none"))])
    committed(s, "after OffsetDelete", group, topic)
    s.ask("several", "DeleteGroups", GroupsNames=[group, s.name("none")])
    listed(s, "after DeleteGroups", group)


@scenario("JoinGroup", "SyncGroup", "Heartbeat", "LeaveGroup", "DescribeGroups", "ListGroups")
def classic_group(s):
    topic, group = s.topic("t"), s.name("a/b")
    subscription = pack("h", 0) + array(short(topic[0].encode())) + pack("i", -1)
    request = {"GroupId": group, "SessionTimeoutMs": 30000, "RebalanceTimeoutMs": 30000,
               "ProtocolType": "consumer",
               "Protocols": [{"Name": "range", "Metadata": subscription}]}

    def describe(label):
        s.ask(label, "DescribeGroups", Groups=[group], IncludeAuthorizedOperations=True)
        listed(s, label, group)

    describe("unknown group")
    for label, change in (("empty ID", {"GroupId": ""}), ("short session", {"SessionTimeoutMs": 1}),
                          ("unknown member", {"MemberId": "none"}),
                          ("no protocols", {"Protocols": []}), ("no type", {"ProtocolType": ""})):
        s.ask(label, "JoinGroup", **request | {"GroupId": s.name("other")} | change)
    joined = s.ask("first", "JoinGroup", **request)
    if joined["ErrorCode"] == MEMBER_ID_REQUIRED:
        joined = s.ask("second", "JoinGroup", **request, MemberId=joined["MemberId"])
    member = {"GroupId": group, "GenerationId": joined["GenerationId"],
              "MemberId": joined["MemberId"]}
    describe("joined")
    s.ask("other type", "JoinGroup", **request | {"ProtocolType": "connect"})
    s.ask("valid", "SyncGroup", **member, ProtocolType="consumer", ProtocolName="range",
          Assignments=[{"MemberId": joined["MemberId"], "Assignment": b"opaque"}])
    s.ask("other protocol", "SyncGroup", **member, ProtocolType="consumer", ProtocolName="sticky")
    describe("stable")
    for label, filters in (("state", {"StatesFilter": ["stable"]}),
                           ("other state", {"StatesFilter": ["Empty"]}),
                           ("type", {"TypesFilter": ["Classic"]}),
                           ("other type", {"TypesFilter": ["consumer"]})):
        listed(s, label, group, **filters)
    for label, change in (("member", {}), ("wrong generation", {"GenerationId": 1 << 30}),
                          ("unknown member", {"MemberId": "none"}), ("empty ID", {"GroupId": ""}),
                          ("unknown group", {"GroupId": s.name("none")})):
        fields = member | change
        s.ask(label, "Heartbeat", **fields)
        s.ask(label, "SyncGroup", **fields)
        commit(s, label, fields["GroupId"], topic, {
            "GenerationIdOrMemberEpoch": fields["GenerationId"], "MemberId": fields["MemberId"]})
    commit(s, "no member of an active group", group, topic)
    s.ask("active", "DeleteGroups", GroupsNames=[group])
    s.ask("subscribed", "OffsetDelete", GroupId=group,
          Topics=[{"Name": topic[0], "Partitions": [{}]}])
    s.ask("classic", "ConsumerGroupDescribe", GroupIds=[group])
    for label, name, member_id in (("unknown member", group, "none"),
                                   ("unknown group", s.name("none"), "none"),
                                   ("valid", group, joined["MemberId"])):
        s.ask(label, "LeaveGroup", GroupId=name, MemberId=member_id,
              Members=[{"MemberId": member_id}])
    describe("empty")


@scenario("ConsumerGroupHeartbeat", "ConsumerGroupDescribe")
def consumer_group(s):
    topic, group = s.topic("t"), s.name("a/b")
    request = {"GroupId": group, "MemberId": "member", "RebalanceTimeoutMs": 30000,
               "SubscribedTopicNames": [topic[0]], "TopicPartitions": []}

    def outcome(response):
        return {"ErrorCode": response["ErrorCode"]}

    for label, change in (("empty ID", {"GroupId": ""}), ("negative epoch", {"MemberEpoch": -3}),
                          ("no subscription", {"SubscribedTopicNames": None}),
                          ("no timeout", {"RebalanceTimeoutMs": -1}),
                          ("no partitions", {"TopicPartitions": None}),
                          ("empty instance", {"InstanceId": ""}),
                          ("unknown assignor", {"ServerAssignor": "none"}),
                          ("unknown group", {"MemberEpoch": 5}),
                          ("invalid pattern", {"SubscribedTopicRegex": "("})):
        s.ask(label, "ConsumerGroupHeartbeat", outcome,
              **request | {"GroupId": s.name(label)} | change)
    member = {"GroupId": group, "MemberId": "member"}
    responses = [s.ask("join", "ConsumerGroupHeartbeat", outcome, **request)]

    def beat(**fields):
        responses.append(s.do("ConsumerGroupHeartbeat", **member, **fields,
                              MemberEpoch=responses[-1]["MemberEpoch"]))

    wait_until(lambda: (responses[-1]["Assignment"] or {}).get("TopicPartitions") or beat())
    beat(TopicPartitions=responses[-1]["Assignment"]["TopicPartitions"])
    s.ask("several", "ConsumerGroupDescribe", GroupIds=[group, s.name("none"), ""],
          IncludeAuthorizedOperations=True)
    s.ask("consumer", "DescribeGroups", Groups=[group])
    listed(s, "consumer", group)
    epoch = responses[-1]["MemberEpoch"]
    for label, sent in (("current epoch", epoch), ("future epoch", epoch + 9)):
        commit(s, label, group, topic, {"GenerationIdOrMemberEpoch": sent, "MemberId": "member"})
    s.ask("unknown member", "ConsumerGroupHeartbeat", outcome, GroupId=group, MemberId="none",
          MemberEpoch=epoch)
    s.ask("future epoch", "ConsumerGroupHeartbeat", outcome, **member, MemberEpoch=epoch + 9)
    s.ask("join again", "ConsumerGroupHeartbeat", outcome, **request)
    s.ask("leave", "ConsumerGroupHeartbeat", **member, MemberEpoch=-1)
    listed(s, "empty consumer", group)
