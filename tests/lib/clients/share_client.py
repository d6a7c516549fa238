"""A share consumer that sends single requests, so that a test controls each of them."""

import collections

from kafka_group_client import MORE, OWNED, SHARES, GroupClient, fields
from t import assert_eq, wait_until

from kafka.record.memory_records import MemoryRecords

ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
RECORD_STATE, NO_SESSION, SESSION_EPOCH = 121, 122, 123
GROUP = 32  # the resource type

ERROR = "ErrorCode:int16 ErrorMessage:string"
ACKS = fields("TopicId:uuid Partitions:[]P", Partitions=fields(
    "PartitionIndex:int32 Acks:[]A", Acks=fields("First:int64 Last:int64 Types:[]int8")))
LEADER = fields("LeaderId:int32 LeaderEpoch:int32")
SESSION = "GroupId:string MemberId:string Epoch:int32"


def define(name: str, key: int, request: list, response: list) -> None:
    MORE[name + "Request"] = (key, request)
    MORE[name + "Response"] = (key, fields("ThrottleTimeMs:int32") + response)


define("ShareGroupHeartbeat", 76,
       fields("GroupId:string MemberId:string MemberEpoch:int32 RackId:?string Topics:?[]string"),
       fields(f"{ERROR} MemberId:string MemberEpoch:int32 IntervalMs:int32 Assignment:?A",
              Assignment=fields("TopicPartitions:[]T", TopicPartitions=OWNED)))
define("ShareGroupDescribe", 77, fields("GroupIds:[]string IncludeAuthorizedOperations:bool"),
       fields("Groups:[]G", Groups=fields(
           f"{ERROR} GroupId:string GroupState:string GroupEpoch:int32 AssignmentEpoch:int32 "
           "AssignorName:string Members:[]M AuthorizedOperations:int32", Members=fields(
               "MemberId:string RackId:string MemberEpoch:int32 ClientId:string ClientHost:string "
               "Topics:[]string Assignment:A", Assignment=SHARES))))
define("ShareFetch", 78,
       fields(f"{SESSION} MaxWaitMs:int32 MinBytes:int32 MaxBytes:int32 MaxRecords:int32 "
              "BatchSize:int32 Mode:int8:2+ IsRenewAck:bool:2+ Topics:[]T Forgotten:[]T",
              Topics=ACKS, Forgotten=OWNED),
       fields(f"{ERROR} LockMs:int32 Topics:[]T Nodes:[]int32", Topics=fields(
           "TopicId:uuid Partitions:[]P", Partitions=fields(
               f"PartitionIndex:int32 {ERROR} AckError:int16 AckMessage:string Leader:L "
               "Records:bytes Acquired:[]A", Leader=LEADER,
               Acquired=fields("First:int64 Last:int64 Deliveries:int16")))))
define("ShareAcknowledge", 79, fields(f"{SESSION} IsRenewAck:bool:2+ Topics:[]T", Topics=ACKS),
       fields(f"{ERROR} LockMs:int32:2+ Topics:[]T Nodes:[]int32", Topics=fields(
           "TopicId:uuid Partitions:[]P", Partitions=fields(
               "PartitionIndex:int32 AckError:int16 AckMessage:string Leader:L", Leader=LEADER))))
define("DescribeShareGroupOffsets", 90,
       fields("Groups:[]G", Groups=fields("GroupId:string Topics:?[]T")),
       fields("Groups:[]G", Groups=fields(f"GroupId:string Topics:[]T {ERROR}", Topics=fields(
           "Name:string TopicId:uuid Partitions:[]P", Partitions=fields(
               f"PartitionIndex:int32 Start:int64 LeaderEpoch:int32 Lag:int64:1+ {ERROR}")))))
define("AlterShareGroupOffsets", 91,
       fields("GroupId:string Topics:[]T", Topics=fields(
           "Name:string Partitions:[]P", Partitions=fields("PartitionIndex:int32 Start:int64"))),
       fields(f"{ERROR} Topics:[]T", Topics=fields(
           "Name:string TopicId:uuid Partitions:[]P",
           Partitions=fields(f"PartitionIndex:int32 {ERROR}"))))
define("DeleteShareGroupOffsets", 92,
       fields("GroupId:string Topics:[]T", Topics=fields("Name:string")),
       fields(f"{ERROR} Topics:[]T", Topics=fields(f"Name:string TopicId:uuid {ERROR}")))

Leased = collections.namedtuple("Leased", "partition offset deliveries value")


class ShareClient(GroupClient):
    def configure(self, group: str, **settings) -> int:
        """A setting's name has _ for each dot. None deletes it."""
        (result,) = self.call("IncrementalAlterConfigs", 1, Resources=[{
            "ResourceType": GROUP, "ResourceName": group, "Configs": [
                {"Name": "share." + name.replace("_", "."), "ConfigOperation": int(value is None),
                 "Value": None if value is None else str(value)}
                for name, value in settings.items()]}])["Responses"]
        return result["ErrorCode"]

    def beat(self, group: str, member: str, epoch: int, topics=None) -> dict:
        return self.call("ShareGroupHeartbeat", 1, GroupId=group, MemberId=member,
                         MemberEpoch=epoch, Topics=topics)

    def described(self, group: str) -> dict:
        return self.call("ShareGroupDescribe", 1, GroupIds=[group])["Groups"][0]

    def starts(self, group: str):
        """Maps (topic, partition) to (start offset, lag), or returns the error."""
        (got,) = self.call("DescribeShareGroupOffsets", 1, Groups=[{"GroupId": group}])["Groups"]
        return got["ErrorCode"] or {(t["Name"], p["PartitionIndex"]): (p["Start"], p["Lag"])
                                    for t in got["Topics"] for p in t["Partitions"]}

    def seek(self, group: str, topic: str, starts: dict):
        got = self.call("AlterShareGroupOffsets", 0, GroupId=group, Topics=[{
            "Name": topic,
            "Partitions": [{"PartitionIndex": p, "Start": start} for p, start in starts.items()]}])
        return got["ErrorCode"] or [p["ErrorCode"] for p in got["Topics"][0]["Partitions"]]

    def forget(self, group: str, topic: str) -> int:
        got = self.call("DeleteShareGroupOffsets", 0, GroupId=group, Topics=[{"Name": topic}])
        return got["ErrorCode"] or got["Topics"][0]["ErrorCode"]


class Session:
    """A share session for one topic. An acknowledgment is (partition, first, last, *types)."""

    def __init__(self, client: ShareClient, group: str, member: str, topic: str,
                 partitions=(0,)) -> None:
        self.client, self.names = client, {"GroupId": group, "MemberId": member}
        self.topic_id, self.partitions, self.epoch = client.topic_id(topic), partitions, 0
        self.response: dict = {}

    def send(self, api: str, acks, version: int = 2, **values) -> list[dict]:
        """Returns the partitions of the response."""
        named = {p: [] for p in self.partitions if not self.epoch}
        for partition, first, last, *types in acks:
            named.setdefault(partition, []).append({"First": first, "Last": last, "Types": types})
        topics = [{"TopicId": self.topic_id,
                   "Partitions": [{"PartitionIndex": p, "Acks": a} for p, a in named.items()]}]
        self.response = self.client.call(api, version, **self.names, Topics=topics,
                                         **{"Epoch": self.epoch} | values)
        self.epoch += not self.response["ErrorCode"]
        return [p for t in self.response["Topics"] for p in t["Partitions"]]

    def fetch(self, records: int = 100, acks=(), **values) -> list[Leased]:
        got = []
        values.setdefault("MaxBytes", 1 << 20)
        for p in self.send("ShareFetch", acks, MaxRecords=records, **values):
            batches = list(iter(MemoryRecords(p["Records"]).next_batch, None))
            if len(p["Records"]) < 10000:  # Python computes the checksum slowly.
                assert all(batch.validate_crc() for batch in batches)
            found = [(r.offset, r.value) for batch in batches for r in batch]
            acquired = [(offset, a["Deliveries"]) for a in p["Acquired"]
                        for offset in range(a["First"], a["Last"] + 1)]
            assert_eq(sorted(offset for offset, _ in found), [offset for offset, _ in acquired])
            got += [Leased(p["PartitionIndex"], *a, value)
                    for a, (_, value) in zip(acquired, found, strict=True)]
        return got

    def take(self, records: int = 100, **values) -> list[Leased]:
        """Fetches until there are records."""
        return wait_until(lambda: self.fetch(records, MaxWaitMs=500, **values), 30, "records")

    def errors(self):
        """The last response's error, or else those of its partitions."""
        return self.response["ErrorCode"] or {
            p["PartitionIndex"]: p.get("ErrorCode") or p["AckError"]
            for t in self.response["Topics"] for p in t["Partitions"]}

    def ack(self, *acks, **values):
        self.send("ShareAcknowledge", acks, **values)
        return self.errors()
