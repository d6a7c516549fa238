"""Sends the same requests to topicfs and to Apache Kafka, and finds the differences between the
responses. The requests are in compare_*.py.

A *scenario* is a function that makes requests through a Side. It runs once for each version of the
APIs that it declares, and uses the newest common version of all other APIs."""
import collections
import re

from clients import batch_of
from kafka.record.memory_records import MemoryRecords
from kafka_schema import NO_ID, Client, api_names
from t import wait_until

SCENARIOS = []
UNKNOWN_ID = b"\1" * 16
LOADING = (14, 15, 16, 51)  # Kafka's coordinators finish some work after they have responded.
# The wording of these fields is free.
IGNORED = ("ErrorMessage", "BatchIndexErrorMessage", "Documentation")
# These values differ between any two servers, so only their presence is compared.
ARBITRARY = ("Host", "Port", "ClusterId", "TopicId", "MemberId", "Leader", "ProducerId", "LogDir",
             "ClientHost", "SessionId", "TransactionStartTimeMs", "LastTimestamp", "TotalBytes",
             "UsableBytes", "PartitionSize", "LastFetchTimestamp", "LastCaughtUpTimestamp")
# The order of a list is free. Its elements are matched by the first of these fields.
KEYS = ("Name", "Topic", "TopicName", "ResourceName", "PartitionIndex", "Index", "Partition",
        "PartitionId", "GroupId", "Key", "TransactionalId", "ApiKey")


def scenario(*apis):
    def register(function):
        SCENARIOS.append((function, apis))
        return function
    return register


def records_of(data):
    batches = iter(MemoryRecords(data or b"").next_batch, None)
    return [(r.offset, r.timestamp, r.key, r.value, r.headers) for b in batches for r in b
            if not b.is_control_batch]


def flatten(value, path=""):
    """Maps the path of each field that is compared to its value."""
    name = path.rpartition(".")[2]
    if name in IGNORED:
        return {}
    if name in ARBITRARY and not isinstance(value, dict):
        return {path: "(set)" if value not in (None, "", NO_ID, -1, 0) or
                (name, value) == ("ProducerId", 0) else value}
    if name == "Records":
        return {path: records_of(value)}
    if isinstance(value, dict):
        return {p: v for key in value for p, v in flatten(value[key], f"{path}.{key}").items()}
    if not value or not isinstance(value, list) or not isinstance(value[0], dict):
        return {path: sorted(value) if isinstance(value, list) else value}
    flat, seen = {}, collections.Counter()
    for element in value:
        key = next((str(element[k])[:40] for k in KEYS if k in element), "")
        place = f"{path}[{key}{'+' * seen[key]}]"
        seen[key] += 1
        flat |= {place: "(present)"} | flatten(element, place)
    return flat


def error_codes(value):
    return [code for path, code in flatten(value).items() if path.endswith("ErrorCode")]


class Side:
    """One server, during one run of a scenario."""

    def __init__(self, address, versions, run):
        self.client, self.versions, self.run = Client(address), versions, run
        self.responses = {}

    def name(self, stem):
        """A name that no other run uses."""
        return f"{stem}-run{self.run:04}"

    def do(self, api, **fields):
        """Sends a request whose response is not compared."""
        responses = []

        def is_settled():
            responses.append(self.client.ask(api, self.versions[api], **fields))
            return not set(error_codes(responses[-1])) & set(LOADING)

        wait_until(is_settled, limit_s=60)
        return responses[-1]

    def ask(self, label, api, only=lambda response: response, **fields):
        """Records the response, or only(response), for the comparison."""
        assert (api, label) not in self.responses, f"{api} {label} is sent twice"
        try:
            response = self.do(api, **fields)
            kept = {"Connection": "closed"} if response is None else only(response)
        except (ValueError, TimeoutError) as error:
            response, kept = None, {"Failure": str(error)}
            self.client.close()
        self.responses[api, label] = kept
        return response

    def ends(self, name, partitions=1):
        response = self.do("ListOffsets", ReplicaId=-1, IsolationLevel=1, Topics=[
            {"Name": name, "Partitions": [{"PartitionIndex": n, "Timestamp": -1}
                                          for n in range(partitions)]}])
        return [p["Offset"] for p in response["Topics"][0]["Partitions"]]

    def topic(self, stem, partitions=2, records=0, **settings):
        """Creates a topic, with `records` in partition 0. Returns its name and its ID."""
        name = self.name(stem)
        self.do("CreateTopics", timeoutMs=30000, Topics=[{
            "Name": name, "NumPartitions": partitions, "ReplicationFactor": 1,
            "Configs": [{"Name": key.replace("_", "."), "Value": value}
                        for key, value in settings.items()]}])
        wait_until(lambda: self.ends(name, partitions) == [0] * partitions)
        topic_id = self.client.ask("Metadata", 12, Topics=[{"Name": name}])["Topics"][0]["TopicId"]
        for i in range(records):
            self.do("Produce", Acks=-1, TimeoutMs=30000, TopicData=[{
                "Name": name, "TopicId": topic_id,
                "PartitionData": [{"Records": batch_of([b"%d" % i], at_ms=time_of(i))}]}])
        return name, topic_id


def time_of(offset):
    """The timestamp of a record that Side.topic() has written."""
    return 1_700_000_000_000 + 1000 * offset


def advertised(address):
    """Maps the name of each API to the range of its versions."""
    names = api_names()
    return {names[api["ApiKey"]]: range(api["MinVersion"], api["MaxVersion"] + 1)
            for api in Client(address).ask("ApiVersions", 0)["ApiKeys"]}


def runs(common):
    """Yields each scenario and its APIs with each of its combinations of versions."""
    newest = {api: versions[-1] for api, versions in common.items()}
    for function, apis in SCENARIOS:
        levels = {tuple(min(max(level, common[api][0]), newest[api]) for api in apis)
                  for level in range(max(newest.values()) + 1)}
        for level in sorted(levels):
            yield function, apis, newest | dict(zip(apis, level))


def play(address, function, versions, run):
    """Returns the responses of one server in one run of a scenario."""
    side = Side(address, versions, run)
    for kind in (0, 1):  # Kafka creates its coordinators when a client looks for them.
        side.do("FindCoordinator", Key="any", KeyType=kind * (versions["FindCoordinator"] > 0),
                CoordinatorKeys=["any"])
    function(side)
    side.client.close()
    return side.responses


def compare(ours, plain, authorizing, common):
    """Returns the (API, version) pairs that were compared, and the differences. A difference maps
    "API label: path" and the two values to the versions that have it.

    `plain` and `authorizing` are two Kafka brokers. Only the ACL requests go to the one with an
    authorizer, because it fails ShareAcknowledge for an unknown topic with an internal error."""
    compared, differences = set(), collections.defaultdict(set)
    for run, (function, apis, versions) in enumerate(runs(common)):
        kafkas = authorizing if "CreateAcls" in apis else plain
        sides = [play(address, function, versions, run) for address in (ours, kafkas)]
        for api, label in sides[0] | sides[1]:
            compared.add((api, versions[api]))
            a, b = (flatten(side.get((api, label))) for side in sides)
            unmatched = tuple(p for p in a.keys() ^ b.keys() if p.endswith("]"))
            for path in a | b:
                values = [repr(flat.get(path, "(missing)"))[:200] for flat in (a, b)]
                if a.get(path, ...) != b.get(path, ...) and (
                        path in unmatched or not path.startswith(unmatched)):
                    key = tuple(re.sub(r"-run\d+", "", text)
                                for text in (f"{api} {label}: {path[1:]}", *values))
                    differences[key].add(versions[api])
    return compared, differences
