"""Scenarios for compare.py: share groups."""
from compare import UNKNOWN_ID, scenario
from compare_groups import commit, listed
from t import wait_until

ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
GROUP = 32  # the resource type
MEMBER = "AAAAAAAAAAAAAAAAAAAAAg"


def setting(group, name, value, operation=0):
    return {"Resources": [{"ResourceType": GROUP, "ResourceName": group, "Configs": [
        {"Name": "share." + name, "Value": value, "ConfigOperation": operation}]}]}


def join(s, group, topic):
    """Returns the member's epoch once it has partitions."""
    fields = {"GroupId": group, "MemberId": MEMBER, "SubscribedTopicNames": [topic]}
    responses = [s.do("ShareGroupHeartbeat", **fields)]

    def is_assigned():
        responses.append(s.do("ShareGroupHeartbeat", MemberEpoch=responses[-1]["MemberEpoch"],
                              **fields))
        return (responses[-1]["Assignment"] or {}).get("TopicPartitions")

    wait_until(is_assigned, limit_s=60)
    return responses[-1]["MemberEpoch"]


def outcome(response):
    return {"ErrorCode": response["ErrorCode"]}


@scenario("ShareGroupHeartbeat", "ShareGroupDescribe")
def share_members(s):
    topic, group, classic = s.topic("t"), s.name("g"), s.name("classic")

    def beat(label, only=outcome, **fields):
        s.ask(label, "ShareGroupHeartbeat", only, **{"GroupId": group, "MemberId": MEMBER} | fields)

    def describe(label, name=group):
        s.ask(label, "ShareGroupDescribe", GroupIds=[name], IncludeAuthorizedOperations=True)

    describe("unknown group")
    beat("no subscription")
    beat("empty subscription", SubscribedTopicNames=[])
    for field in ("GroupId", "MemberId", "RackId"):
        beat("empty " + field, SubscribedTopicNames=[topic[0]], **{field: ""})
    epoch = join(s, group, topic[0])
    beat("steady", lambda response: response, MemberEpoch=epoch)
    beat("future epoch", MemberEpoch=epoch + 5)
    beat("invalid epoch", MemberEpoch=-2)
    beat("unknown member", MemberId="none", MemberEpoch=1)
    describe("stable")
    listed(s, "share", group, TypesFilter=["share"])
    s.ask("share members", "DeleteGroups", GroupsNames=[group])
    s.ask("share", "DescribeGroups", Groups=[group])
    s.ask("share", "ConsumerGroupDescribe", GroupIds=[group])
    s.ask("share", "ConsumerGroupHeartbeat", outcome, GroupId=group, MemberId="m",
          RebalanceTimeoutMs=9000, SubscribedTopicNames=[topic[0]], TopicPartitions=[])
    commit(s, "share", group, topic)
    beat("leave", lambda response: response, MemberEpoch=-1)
    describe("empty")
    s.ask("share", "DeleteGroups", GroupsNames=[group])
    commit(s, "not share", classic, topic)
    beat("classic group", GroupId=classic, SubscribedTopicNames=[topic[0]])
    describe("classic group", classic)


@scenario("ShareFetch", "ShareAcknowledge")
def share_records(s):
    (topic, topic_id), group = s.topic("t", records=4), s.name("g")
    s.do("IncrementalAlterConfigs", **setting(group, "auto.offset.reset", "earliest"))
    join(s, group, topic)
    session = {"GroupId": group, "MemberId": MEMBER, "ShareSessionEpoch": 0}

    def send(label, api, *acks, partition=0, of=topic_id, **fields):
        response = s.ask(label, api, **session | fields, Topics=[{"TopicId": of, "Partitions": [{
            "PartitionIndex": partition, "AcknowledgementBatches": [
                {"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": types}
                for first, last, *types in acks]}]}])
        session["ShareSessionEpoch"] += not response["ErrorCode"]

    def fetch(label, *acks, **fields):
        send(label, "ShareFetch", *acks, **{
            "MaxWaitMs": 5000, "MinBytes": 1, "MaxRecords": 9, "BatchSize": 9} | fields)

    def ack(label, *acks, **fields):
        send(label, "ShareAcknowledge", *acks, **fields)

    fetch("no session", ShareSessionEpoch=1)
    ack("no session", ShareSessionEpoch=1)
    ack("first epoch")
    fetch("acknowledges at once", (0, 0, ACCEPT))
    fetch("first")
    fetch("wrong epoch", ShareSessionEpoch=9)
    ack("wrong epoch", ShareSessionEpoch=9)
    ack("reversed", (2, 1, ACCEPT))
    ack("overlapping", (0, 1, ACCEPT), (1, 2, ACCEPT))
    ack("too few types", (0, 2, ACCEPT, ACCEPT))
    ack("unknown type", (0, 0, 9))
    ack("unannounced renewal", (0, 0, RENEW))
    ack("unknown topic", (0, 0, ACCEPT), of=UNKNOWN_ID)
    ack("unknown partition", (0, 0, ACCEPT), partition=7)
    if s.versions["ShareFetch"] >= 2:
        ack("renew", (0, 3, RENEW), IsRenewAck=True)
        fetch("renew", (0, 3, RENEW), IsRenewAck=True, MaxWaitMs=0, MinBytes=0, MaxBytes=0,
              MaxRecords=0)
    ack("mixed", (1, 3, ACCEPT, RELEASE, REJECT))
    ack("released", (2, 2, ACCEPT))
    ack("accepted", (1, 1, ACCEPT))
    fetch("again")
    fetch("nothing", (2, 2, ACCEPT), MaxWaitMs=10)
    ack("close", (0, 0, ACCEPT), ShareSessionEpoch=-1)
    ack("closed", ShareSessionEpoch=-1)
    fetch("unknown topic", of=UNKNOWN_ID, ShareSessionEpoch=0, MaxWaitMs=10)
    fetch("unknown partition", partition=7, ShareSessionEpoch=0, MaxWaitMs=10)


@scenario("DescribeShareGroupOffsets", "AlterShareGroupOffsets", "DeleteShareGroupOffsets")
def share_offsets(s):
    (topic, _), group, none = s.topic("t", records=3), s.name("g"), s.name("none")

    def describe(label, topics):
        s.ask(label, "DescribeShareGroupOffsets", Groups=[{"GroupId": group, "Topics": topics and [
            {"TopicName": name, "Partitions": [0, 1]} for name in topics]}])

    def alter(label, name=topic, partition=0):
        s.ask(label, "AlterShareGroupOffsets", GroupId=group, Topics=[
            {"TopicName": name, "Partitions": [{"PartitionIndex": partition, "StartOffset": 1}]}])

    def delete(label, name=topic):
        s.ask(label, "DeleteShareGroupOffsets", GroupId=group, Topics=[{"TopicName": name}])

    describe("unknown group", [topic])
    describe("all of an unknown group", None)
    delete("unknown group")
    alter("new group")
    alter("unknown topic", none)
    alter("unknown partition", partition=7)
    describe("named", [topic, none])
    describe("all", None)
    delete("unknown topic", none)
    delete("plain")
    delete("again")
    describe("deleted", None)
    join(s, group, topic)
    alter("members")
    delete("members")


@scenario("IncrementalAlterConfigs", "DescribeConfigs")
def share_settings(s):
    group = s.name("g")
    for label, *change in (
            ("reset", "auto.offset.reset", "earliest"),
            ("lock", "record.lock.duration.ms", "20000"),
            ("limit", "delivery.count.limit", "3"), ("no limit", "delivery.count.limit", None, 1),
            ("bad reset", "auto.offset.reset", "x"), ("bad lock", "record.lock.duration.ms", "0"),
            ("null", "auto.offset.reset", None), ("append", "auto.offset.reset", "latest", 2),
            ("unknown", "none", "1")):
        s.ask("share " + label, "IncrementalAlterConfigs", **setting(group, *change))
    request = {"Resources": [{"ResourceType": GROUP, "ResourceName": group, "ConfigurationKeys": [
        "share.auto.offset.reset", "share.record.lock.duration.ms", "share.delivery.count.limit"]}]}
    wait_until(lambda: {"earliest", "20000", "5"} == {
        c["Value"] for c in s.do("DescribeConfigs", **request)["Results"][0]["Configs"]})
    s.ask("share", "DescribeConfigs", **request)
