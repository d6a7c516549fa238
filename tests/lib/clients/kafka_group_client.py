"""Sends any version of Kafka's group requests. Requests and responses are dictionaries with the
field names of Kafka's message schemas, which come with kafka-python."""

import functools
import io
import json
import re
import struct
import uuid

from clients import CLIENTS, short
from kafka_wire import Connection, pack
from t import assert_eq, wait_until

NUMBERS = {"int8": "b", "int16": "h", "int32": "i", "int64": "q", "bool": "?"}
NO_ID = bytes(16)


def fields(text: str, **nested: list) -> list:
    """Parses words such as Name:string or Name:int8:1+, the last part being the versions."""
    return [{"name": name, "type": kind, "versions": (versions or ["0+"])[0],
             **({"fields": nested[name]} if name in nested else {})}
            for name, kind, *versions in (word.split(":") for word in text.split())]


# kafka-python lacks these. A type that starts with ? is nullable, and null by default.
OWNED = fields("TopicId:uuid Partitions:[]int32")
SHARES = fields("TopicPartitions:[]T",
                TopicPartitions=fields("TopicId:uuid TopicName:string Partitions:[]int32"))
MEMBER = fields("MemberId:string InstanceId:string RackId:string MemberEpoch:int32 ClientId:string "
                "ClientHost:string SubscribedTopicNames:[]string SubscribedTopicRegex:string "
                "Assignment:A TargetAssignment:A MemberType:int8:1+",
                Assignment=SHARES, TargetAssignment=SHARES)
MORE = {
    "ConsumerGroupHeartbeatRequest": (68, fields(
        "GroupId:string MemberId:string MemberEpoch:int32 InstanceId:?string RackId:?string "
        "RebalanceTimeoutMs:int32 SubscribedTopicNames:?[]string SubscribedTopicRegex:?string:1+ "
        "ServerAssignor:?string TopicPartitions:?[]T", TopicPartitions=OWNED)),
    "ConsumerGroupHeartbeatResponse": (68, fields(
        "ThrottleTimeMs:int32 ErrorCode:int16 ErrorMessage:string MemberId:string "
        "MemberEpoch:int32 HeartbeatIntervalMs:int32 Assignment:?A",
        Assignment=fields("TopicPartitions:[]T", TopicPartitions=OWNED))),
    "ConsumerGroupDescribeRequest": (69, fields(
        "GroupIds:[]string IncludeAuthorizedOperations:bool")),
    "ConsumerGroupDescribeResponse": (69, fields(
        "ThrottleTimeMs:int32 Groups:[]G", Groups=fields(
            "ErrorCode:int16 ErrorMessage:string GroupId:string GroupState:string "
            "GroupEpoch:int32 AssignmentEpoch:int32 AssignorName:string Members:[]M "
            "AuthorizedOperations:int32", Members=MEMBER))),
}


@functools.cache
def schema(name: str) -> dict:
    if name in MORE:
        return {"apiKey": MORE[name][0], "flexibleVersions": "0+", "fields": MORE[name][1]}
    with open(f"{CLIENTS}/kafka/protocol/schemas/resources/{name}.json", encoding="utf-8") as f:
        return dict(json.loads(re.sub(r"(?m)^\s*//.*$", "", f.read())))


def covers(versions: str, version: int) -> bool:
    if versions.endswith("+"):
        return version >= int(versions[:-1])
    bounds = versions.split("-")
    return versions != "none" and int(bounds[0]) <= version <= int(bounds[-1])


class Codec:
    def __init__(self, version: int, is_flexible: bool) -> None:
        self.version, self.is_flexible = version, is_flexible
        self.data = io.BytesIO()

    def present(self, members: list) -> list:
        return [f for f in members if covers(f["versions"], self.version) and "tag" not in f]

    def put_length(self, length: int, form: str) -> bytes:
        if not self.is_flexible:
            return pack(form, length)
        out, left = b"", length + 1
        while left > 127:
            out, left = out + bytes([left & 127 | 128]), left >> 7
        return out + bytes([left])

    def put_struct(self, members: list, values: dict) -> bytes:
        out = []
        for f in self.present(members):
            kind, default = f["type"], f.get("default")
            if f["name"] in values:
                value = values[f["name"]]
            elif kind in NUMBERS:
                value = default == "true" if kind == "bool" else int(default or 0)
            elif kind[0] == "?" or default == "null":
                value = None
            else:
                value = NO_ID if kind == "uuid" else ""
            out.append(self.put(kind.lstrip("?"), f.get("fields"), value))
        return b"".join(out) + (b"\0" if self.is_flexible else b"")

    def put(self, kind: str, members, value) -> bytes:
        if kind in NUMBERS:
            return pack(NUMBERS[kind], value)
        if kind == "uuid":
            return bytes(value)
        form = "h" if kind == "string" else "i"
        if value is None:
            return self.put_length(-1, form)
        if kind.startswith("[]"):
            return self.put_length(len(value), form) + b"".join(
                self.put(kind[2:], members, v) for v in value)
        if members:
            return self.put_struct(members, value)
        data = value.encode() if isinstance(value, str) else value
        return self.put_length(len(data), form) + bytes(data)

    def get_number(self, form: str) -> int:
        return int(struct.unpack(">" + form, self.data.read(struct.calcsize(form)))[0])

    def get_varint(self) -> int:
        byte = self.get_number("B")
        return byte & 127 | self.get_varint() << 7 if byte > 127 else byte

    def skip_tags(self) -> None:
        for _ in range(self.get_varint() if self.is_flexible else 0):
            self.get_varint()
            self.data.read(self.get_varint())

    def get(self, kind: str, members):
        if kind in NUMBERS:
            return self.get_number(NUMBERS[kind])
        if kind == "uuid":
            return self.data.read(16)
        if kind[0] == "?" and self.get_number("b") < 0:
            return None
        if members and not kind.startswith("[]"):
            values = {f["name"]: self.get(f["type"], f.get("fields"))
                      for f in self.present(members)}
            self.skip_tags()
            return values
        form = "h" if kind == "string" else "i"
        length = self.get_varint() - 1 if self.is_flexible else self.get_number(form)
        if length < 0:
            return None
        if kind.startswith("[]"):
            return [self.get(kind[2:], members) for _ in range(length)]
        data = self.data.read(length)
        return data.decode() if kind == "string" else data


def subscription(topics: list[str], owned: tuple[str, ...] = ()) -> bytes:
    """Version 1 of a classic consumer's metadata. It owns partition 0 of each topic in `owned`."""
    return (pack("hi", 1, len(topics)) + b"".join(short(t.encode()) for t in topics)
            + pack("i", -1) + partitions_of(owned))


def partitions_of(topics) -> bytes:
    return pack("i", len(topics)) + b"".join(short(t.encode()) + pack("ii", 1, 0) for t in topics)


def assignment(topics: list[str]) -> bytes:
    """Assigns partition 0 of each topic."""
    return pack("h", 0) + partitions_of(topics) + pack("i", -1)


class GroupClient(Connection):
    def call(self, name: str, version: int, **values) -> dict:
        request = schema(name + "Request")
        codec = Codec(version, covers(request["flexibleVersions"], version))
        header_tags = b"\0" if codec.is_flexible else b""
        self.send(request["apiKey"], version,
                  header_tags + codec.put_struct(request["fields"], values))
        codec.data = io.BytesIO(self.receive())
        codec.skip_tags()
        response = codec.get(name, schema(name + "Response")["fields"])
        assert_eq(b"", codec.data.read(), "bytes after the response")
        return dict(response)

    def topic_id(self, name: str) -> bytes:
        (t,) = self.call("Metadata", 12, Topics=[{"Name": name}],
                         AllowAutoTopicCreation=False)["Topics"]
        return bytes(t["TopicId"])

    def topic_key(self, version: int, topic) -> dict:
        """`topic` is a name, or an ID."""
        if isinstance(topic, bytes):
            return {"TopicId": topic}
        return {"TopicId": self.topic_id(topic)} if version >= 10 else {"Name": topic}

    def commit(self, group: str, topic, *offsets, version: int = 9, member: str = "",
               generation: int = -1, **more) -> list[int]:
        """Each offset is (partition, offset, leader epoch, metadata). Returns their errors."""
        (t,) = self.call(
            "OffsetCommit", version, GroupId=group, MemberId=member,
            GenerationIdOrMemberEpoch=generation, **more,
            Topics=[{**self.topic_key(version, topic), "Partitions": entries(offsets)}])["Topics"]
        errors = {p["PartitionIndex"]: p["ErrorCode"] for p in t["Partitions"]}
        return [errors[offset[0]] for offset in offsets]

    def commit_in(self, producer, group: str, topic: str, *offsets, member: str = "",
                  generation: int = -1) -> list[int]:
        """Like commit(), in the open transaction of a kafka_wire.Transactional."""
        who = {"TransactionalId": producer.name, "ProducerId": producer.id,
               "ProducerEpoch": producer.epoch, "GroupId": group}
        wait_until(lambda: not self.call("AddOffsetsToTxn", 3, **who)["ErrorCode"], 30)
        (t,) = self.call("TxnOffsetCommit", 4, **who, MemberId=member, GenerationId=generation,
                         Topics=[{"Name": topic, "Partitions": entries(offsets)}])["Topics"]
        errors = {p["PartitionIndex"]: p["ErrorCode"] for p in t["Partitions"]}
        return [errors[offset[0]] for offset in offsets]

    def fetch(self, group: str, topic=None, partitions=(0,), version: int = 9, is_stable=False,
              **more):
        """Returns the group's error, or a list like the arguments of commit(), in which a partition
        with an error has only that. Without a topic, it gets all offsets."""
        topics = topic and [{**self.topic_key(version, topic), "PartitionIndexes": partitions}]
        wanted = {"GroupId": group, "Topics": topics, **more}
        got = self.call("OffsetFetch", version, RequireStable=is_stable, Groups=[wanted], **wanted)
        got = got["Groups"][0] if version >= 8 else got
        found = sorted((p for t in got["Topics"] for p in t["Partitions"]),
                       key=lambda p: p["PartitionIndex"])
        return got.get("ErrorCode") or [
            p["ErrorCode"] or (p["PartitionIndex"], p["CommittedOffset"],
                               p.get("CommittedLeaderEpoch", -1), p["Metadata"]) for p in found]

    def delete_offsets(self, group: str, topic: str, *partitions: int):
        """Returns the group's error, or a list with that of each partition."""
        got = self.call("OffsetDelete", 0, GroupId=group, Topics=[
            {"Name": topic, "Partitions": [{"PartitionIndex": p} for p in partitions]}])
        errors = {p["PartitionIndex"]: p["ErrorCode"]
                  for t in got["Topics"] for p in t["Partitions"]}
        return got["ErrorCode"] or [errors[p] for p in partitions]

    def listed(self, states=(), types=()) -> dict[str, tuple[str, str, str]]:
        got = self.call("ListGroups", 5, StatesFilter=states, TypesFilter=types)
        assert_eq(0, got["ErrorCode"])
        return {g["GroupId"]: (g["GroupType"], g["ProtocolType"], g["GroupState"])
                for g in got["Groups"]}

    def join(self, group: str, metadata: bytes, version: int = 9, kind: str = "consumer", **more):
        """Sends one JoinGroup."""
        return self.call("JoinGroup", version, **{
            "GroupId": group, "SessionTimeoutMs": 60000, "RebalanceTimeoutMs": 60000,
            "ProtocolType": kind, "Protocols": [{"Name": "p", "Metadata": metadata}], **more})

    def lead(self, group: str, metadata: bytes, assigned: bytes, member: str = "", **more) -> dict:
        """Joins as the only member. Returns the keywords with which that member commits."""
        got = self.join(group, metadata, MemberId=member, **more)
        if got["ErrorCode"] == 79:
            got = self.join(group, metadata, MemberId=got["MemberId"], **more)
        assert_eq(0, got["ErrorCode"], "JoinGroup")
        synced = self.call("SyncGroup", 5, GroupId=group, GenerationId=got["GenerationId"],
                           MemberId=got["MemberId"], ProtocolType=got["ProtocolType"],
                           ProtocolName="p",
                           Assignments=[{"MemberId": got["MemberId"], "Assignment": assigned}])
        assert_eq((0, assigned), (synced["ErrorCode"], synced["Assignment"]))
        return {"member": got["MemberId"], "generation": got["GenerationId"]}

    def heartbeat(self, group: str, member: str, generation: int, version: int = 4) -> int:
        return int(self.call("Heartbeat", version, GroupId=group, MemberId=member,
                             GenerationId=generation)["ErrorCode"])


def entries(offsets) -> list[dict]:
    return [{"PartitionIndex": p, "CommittedOffset": offset, "CommittedLeaderEpoch": epoch,
             "CommittedMetadata": metadata} for p, offset, epoch, metadata in offsets]


class Subscriber:
    """A member with group.protocol=consumer, which takes every assignment at once."""

    def __init__(self, via: GroupClient, group: str, **subscribed) -> None:
        self.via, self.group, self.id = via, group, str(uuid.uuid4())
        self.epoch = 0
        self.owned: list[dict] = []
        assert_eq(0, self.beat(RebalanceTimeoutMs=60000, **subscribed))

    def beat(self, **changes) -> int:
        got = self.via.call("ConsumerGroupHeartbeat", 1, **{
            "GroupId": self.group, "MemberId": self.id, "MemberEpoch": self.epoch,
            "RebalanceTimeoutMs": -1, "TopicPartitions": self.owned, **changes})
        if not got["ErrorCode"]:
            self.epoch = got["MemberEpoch"]
        if got["Assignment"]:
            self.owned = got["Assignment"]["TopicPartitions"]
        return int(got["ErrorCode"])

    def wait_for(self, *topics: str) -> None:
        """Waits until it is assigned partitions of exactly these topics."""
        wanted = {self.via.topic_id(t) for t in topics}
        wait_until(lambda: not self.beat() and {t["TopicId"] for t in self.owned} == wanted, 60)
        assert_eq(0, self.beat())

    def who(self) -> dict:
        return {"member": self.id, "generation": self.epoch}
