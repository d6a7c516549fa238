"""Scenarios for compare.py: topics, settings and the cluster."""
from compare import UNKNOWN_ID, error_codes, scenario
from t import wait_until

TOPIC, BROKER = 2, 4
SET, DELETE, APPEND, SUBTRACT = range(4)
INVALID_NAMES = ("", ".", "a/b", "a b", "t" * 250)
SETTINGS = (("retention.ms", "-1"), ("retention.ms", "-2"), ("retention.ms", "x"),
            ("retention.ms", " 1000 "), ("retention.bytes", "0"), ("cleanup.policy", "x"),
            ("cleanup.policy", "compact, delete"), ("compression.type", "gzip"),
            ("min.insync.replicas", "0"), ("segment.bytes", "1048576"), ("preallocate", "TRUE"),
            ("segment.index.bytes", "4096"), ("min.cleanable.dirty.ratio", "2"),
            ("message.timestamp.type", "LogAppendTime"), ("no.such.setting", "1"),
            ("retention.ms", None))
BROKER_SETTINGS = (("log.retention.ms", "-1"), ("log.retention.ms", "0"), ("log.retention.ms", "x"),
                   ("log.retention.hours", "1"), ("log.roll.ms", "5000"), ("num.partitions", "2"),
                   ("log.cleanup.policy", "x"), ("log.cleanup.policy", "compact, delete"),
                   ("log.cleaner.backoff.ms", "-1"), ("log.cleaner.backoff.ms", None),
                   ("log.cleaner.min.cleanable.ratio", "0.25"), ("message.max.bytes", "-1"))


def without(field):
    """Returns a function that removes the field from a response's topics."""
    return lambda response: response | {"Topics": [topic | {field: None}
                                                   for topic in response["Topics"]]}


@scenario("ApiVersions", "SaslHandshake", "SaslAuthenticate")
def handshake(s):
    def outcome(response):
        return {"ErrorCode": response["ErrorCode"]}

    s.ask("valid", "ApiVersions", outcome, ClientSoftwareName="a", ClientSoftwareVersion="1")
    s.ask("invalid name", "ApiVersions", outcome, ClientSoftwareName=" ")
    software = {"ClientSoftwareName": "a", "ClientSoftwareVersion": "1"}
    s.ask("other cluster", "ApiVersions", outcome, **software, ClusterId="A" * 22, NodeId=1)
    s.ask("only a node", "ApiVersions", outcome, **software, NodeId=1)
    s.ask("without SASL", "SaslHandshake", Mechanism="PLAIN")
    s.ask("without SASL", "SaslAuthenticate", AuthBytes=b"\0user\0token")


@scenario("Metadata")
def metadata(s):
    name, topic_id = s.topic("t")

    def describe(label, *topics, **fields):
        s.ask(label, "Metadata", Topics=list(topics), AllowAutoTopicCreation=False, **fields)

    describe("one topic", {"Name": name})
    describe("repeated topic", {"Name": name}, {"Name": name})
    describe("operations", {"Name": name}, IncludeClusterAuthorizedOperations=True,
             IncludeTopicAuthorizedOperations=True)
    describe("invalid names", *({"Name": invalid} for invalid in INVALID_NAMES))
    if s.versions["Metadata"] >= 4:
        describe("no topics")
        describe("unknown topic", {"Name": s.name("none")})
    if s.versions["Metadata"] >= 12:
        describe("by ID", {"Name": None, "TopicId": topic_id})
        describe("ID and empty name", {"Name": "", "TopicId": topic_id})
        describe("ID and other name", {"Name": "other", "TopicId": topic_id})
        describe("unknown ID and empty name", {"Name": "", "TopicId": UNKNOWN_ID})
        describe("unknown ID", {"Name": None, "TopicId": UNKNOWN_ID})


@scenario("DescribeTopicPartitions", "DescribeLogDirs", "DescribeCluster", "DescribeQuorum")
def descriptions(s):
    first, second = s.topic("a", 3, records=1)[0], s.topic("b")[0]
    names = [{"Name": name} for name in (second, first, s.name("none"))]
    for label, fields in (("all", {}), ("limit", {"ResponsePartitionLimit": 2}),
                          ("limit at a topic's end", {"ResponsePartitionLimit": 3}),
                          ("cursor", {"Cursor": {"TopicName": first, "PartitionIndex": 2}}),
                          ("negative cursor", {"Cursor": {"TopicName": first,
                                                          "PartitionIndex": -1}}),
                          ("foreign cursor", {"Cursor": {"TopicName": "other"}})):
        s.ask(label, "DescribeTopicPartitions", Topics=names, **fields)
    s.ask("several", "DescribeLogDirs", Topics=[{"Topic": first, "Partitions": [0, 9]},
                                                {"Topic": s.name("none"), "Partitions": [0]}])
    s.ask("no topics", "DescribeLogDirs", Topics=[])
    s.ask("plain", "DescribeCluster")
    s.ask("operations", "DescribeCluster", IncludeClusterAuthorizedOperations=True)
    s.ask("controllers", "DescribeCluster", EndpointType=2)
    for label, topic in (("metadata", "__cluster_metadata"), ("other topic", first)):
        s.ask(label, "DescribeQuorum", Topics=[{"TopicName": topic, "Partitions": [{}]}])


@scenario("AlterReplicaLogDirs")
def log_dirs(s):
    name, _ = s.topic("t")
    own = s.do("DescribeLogDirs", Topics=[])["Results"][0]["LogDir"]
    for label, path, topic in (("own directory", own, name), ("other directory", "/none", name),
                               ("unknown topic", own, s.name("none"))):
        s.ask(label, "AlterReplicaLogDirs",
              Dirs=[{"Path": path, "Topics": [{"Name": topic, "Partitions": [0, 9]}]}])
    s.ask("places", "DescribeConfigs", lambda response: {
        c["Name"]: c["Value"] == own or c["Value"].endswith("://%s:%d" % s.client.address)
        for c in response["Results"][0]["Configs"]}, Resources=[
            {"ResourceType": BROKER, "ResourceName": "1",
             "ConfigurationKeys": ["log.dirs", "advertised.listeners"]}])


@scenario("CreateTopics")
def create_topics(s):
    def create(label, *changes, only=None, **fields):
        topic = {"Name": s.name(label.replace(" ", "-")), "NumPartitions": 2,
                 "ReplicationFactor": 1}
        s.ask(label, "CreateTopics", only or without("Configs"), timeoutMs=30000, **fields,
              Topics=[topic | change for change in changes])

    def assigned(*brokers, first=0):
        return {"NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [
            {"PartitionIndex": first + n, "BrokerIds": ids} for n, ids in enumerate(brokers)]}

    create("valid", {"Configs": [{"Name": "retention.ms", "Value": "5000"}]},
           only=lambda response: response | {"Topics": [topic | {"Configs": [
               c for c in topic.get("Configs") or [] if c["Name"].startswith("retention.")]}
               for topic in response["Topics"]]})
    for is_dry in (False, True):
        for label, *changes in (
                ("new", {}), ("existing", {"Name": s.name("valid")}), ("repeated", {}, {}),
                ("defaults", {"NumPartitions": -1, "ReplicationFactor": -1}),
                ("no partitions", {"NumPartitions": 0}), ("no replicas", {"ReplicationFactor": 0}),
                ("too many replicas", {"ReplicationFactor": 2}),
                ("invalid names", *({"Name": name} for name in INVALID_NAMES)),
                ("assignment", assigned([1], [1], [1])), ("unknown broker", assigned([9])),
                ("repeated broker", assigned([1, 1])), ("no broker", assigned([])),
                ("assignment with a gap", assigned([1], first=1)),
                ("assignment and count", assigned([1]) | {"NumPartitions": 1}),
                ("invalid setting", {"Configs": [{"Name": "retention.ms", "Value": "x"}]}),
                ("unknown setting", {"Configs": [{"Name": "no.such.setting", "Value": "1"}]}),
                ("null setting", {"Configs": [{"Name": "retention.ms", "Value": None}]})):
            create(label + " dry" * is_dry, *changes, validateOnly=is_dry)
    s.ask("after a dry run", "Metadata", Topics=[{"Name": s.name("new-dry")}],
          AllowAutoTopicCreation=False)


@scenario("CreatePartitions", "DeleteTopics")
def change_topics(s):
    (name, _), (other, other_id) = s.topic("t"), s.topic("u")
    for label, fields in (("fewer", {"Count": 1}), ("same", {"Count": 2}),
                          ("unknown topic", {"Name": s.name("none")}),
                          ("unknown broker", {"Assignments": [{"BrokerIds": [9]}]}),
                          ("short assignment", {"Count": 4, "Assignments": [{"BrokerIds": [1]}]}),
                          ("assignment", {"Assignments": [{"BrokerIds": [1]}]}),
                          ("more", {"Count": 5})):
        for is_dry in (True, False):
            s.ask(label + " dry" * is_dry, "CreatePartitions", TimeoutMs=30000, ValidateOnly=is_dry,
                  Topics=[{"Name": name, "Count": 3, "Assignments": None} | fields])
    s.ask("repeated", "CreatePartitions", TimeoutMs=30000,
          Topics=[{"Name": name, "Count": 6, "Assignments": None}] * 2)
    for label, *names in (("repeated", name, name), ("valid", name), ("invalid name", "a/b"),
                          ("unknown topic", s.name("none"))):
        s.ask(label, "DeleteTopics", TimeoutMs=30000, TopicNames=names,
              Topics=[{"Name": n} for n in names])
    for label, topic in (("name and ID", {"Name": other, "TopicId": other_id}), ("neither", {}),
                         ("by ID", {"TopicId": other_id}), ("unknown ID", {"TopicId": UNKNOWN_ID})):
        s.ask(label, "DeleteTopics", TimeoutMs=30000, Topics=[topic])


@scenario("DescribeConfigs", "ListConfigResources")
def describe_settings(s):
    name, _ = s.topic("t", retention_ms="5000")

    def describe(label, kind, resource, keys=None, **fields):
        s.ask(label, "DescribeConfigs", **fields, Resources=[
            {"ResourceType": kind, "ResourceName": resource, "ConfigurationKeys": keys}])

    describe("all", TOPIC, name)
    describe("some", TOPIC, name, ["retention.ms", "cleanup.policy", "no.such.setting"],
             IncludeSynonyms=True)
    describe("unknown topic", TOPIC, s.name("none"))
    describe("invalid name", TOPIC, "a/b")
    describe("broker", BROKER, "1", ["auto.create.topics.enable", "num.partitions"])
    describe("default broker", BROKER, "")
    describe("unknown broker", BROKER, "9")
    describe("invalid broker", BROKER, "x")
    describe("unknown type", 99, name)
    for label, types in (("topics", [TOPIC]), ("brokers", [BROKER]), ("unknown type", [99])):
        s.ask(label, "ListConfigResources", lambda response: response | {"ConfigResources": [
            r for r in response["ConfigResources"] if r["ResourceName"] in (name, "1")]},
            ResourceTypes=types)


@scenario("IncrementalAlterConfigs", "AlterConfigs")
def alter_settings(s):
    name, _ = s.topic("t")

    def alter(label, api, *settings, topic=name, **fields):
        return s.ask(label, api, **fields, Resources=[
            {"ResourceType": TOPIC, "ResourceName": topic, "Configs": list(settings)}])

    def overrides():
        response = s.do("DescribeConfigs", Resources=[
            {"ResourceType": TOPIC, "ResourceName": name, "ConfigurationKeys": None}])
        return {c["Name"]: c["Value"] for c in response["Results"][0]["Configs"]
                if c["ConfigSource"] == 1}

    def change(label, api, *settings):
        """Kafka's broker learns of a change after the response."""
        before = overrides()
        if not any(error_codes(alter(label, api, *settings))):
            wait_until(lambda: overrides() != before)
        s.responses[api, label] |= {"Overrides": overrides()}

    for api in ("IncrementalAlterConfigs", "AlterConfigs"):
        for key, value in SETTINGS:
            alter(f"{key}={value} dry", api, {"Name": key, "Value": value}, ValidateOnly=True)
        alter("unknown topic", api, topic=s.name("none"))
        alter("repeated setting", api, *[{"Name": "retention.ms", "Value": "1"}] * 2)
        change("set", api, {"Name": "retention.ms", "Value": "5000"})
        change("set another", api, {"Name": "preallocate", "Value": "true"})
    for label, operation, key, value in (
            ("append", APPEND, "cleanup.policy", "compact"),
            ("subtract", SUBTRACT, "cleanup.policy", "delete"),
            ("append to a number", APPEND, "retention.ms", "1"),
            ("delete", DELETE, "cleanup.policy", None)):
        change(label, "IncrementalAlterConfigs",
               {"Name": key, "ConfigOperation": operation, "Value": value})


@scenario("IncrementalAlterConfigs", "AlterConfigs")
def alter_brokers(s):
    name, _ = s.topic("t")
    keys = [key for key, _ in BROKER_SETTINGS]

    def resources(broker, settings):
        return [{"ResourceType": BROKER, "ResourceName": broker, "Configs": [
            {"Name": key, "Value": value} | ({"ConfigOperation": operation} if operation else {})
            for key, operation, value in settings]}]

    def described():
        return s.do("DescribeConfigs", IncludeSynonyms=True, Resources=[
            {"ResourceType": kind, "ResourceName": resource, "ConfigurationKeys": wanted}
            for kind, resource, wanted in (
                (BROKER, "1", keys), (TOPIC, name, ["retention.ms", "max.message.bytes"]))])

    def change(label, api, broker, *settings):
        """Kafka's broker learns of a change after the response."""
        before = described()
        s.ask(label, api, Resources=resources(broker, settings))
        wait_until(lambda: described() != before)
        s.responses[api, label] |= described()

    for api in ("IncrementalAlterConfigs", "AlterConfigs"):
        for broker in ("1", ""):
            for key, value in (*BROKER_SETTINGS, ("no.such.setting", "1")):
                s.ask(f"broker {broker} {key}={value}", api, ValidateOnly=True,
                      Resources=resources(broker, [(key, SET, value)]))
    api = "IncrementalAlterConfigs"
    s.ask("append to a broker's number", api,
          Resources=resources("1", [("log.retention.ms", APPEND, "1")]))
    change("all brokers", api, "", ("message.max.bytes", SET, "2000000"))
    change("one broker", api, "1", ("message.max.bytes", SET, "3000000"),
           ("log.retention.ms", SET, "-1"))
    change("broker's list", api, "1", ("log.cleanup.policy", APPEND, "compact"))
    change("replace broker's", "AlterConfigs", "1", ("log.cleaner.backoff.ms", SET, "16000"))
    change("delete broker's", api, "1", ("log.cleaner.backoff.ms", DELETE, None))
    change("delete all brokers'", api, "", ("message.max.bytes", DELETE, None))


@scenario("UpdateFeatures")
def update_features(s):
    def update(label, *levels, kind=1, **fields):
        s.ask(label, "UpdateFeatures", **fields, FeatureUpdates=[
            {"Feature": feature, "MaxVersionLevel": level, "UpgradeType": kind,
             "AllowDowngrade": kind > 1} for feature, level in levels])

    current = ("group.version", 1)
    update("nothing")
    update("current", current)
    update("current as a downgrade", current, kind=2)
    update("repeated", current, current)
    update("unknown type", current, kind=9)
    update("higher", ("group.version", 9))
    update("lower", ("group.version", 0))
    update("negative", ("group.version", -1), kind=2)
    update("unknown feature", current, ("no.such.feature", 1))
    update("disable an unknown feature", ("no.such.feature", 0), kind=2)
    if s.versions["UpdateFeatures"] >= 1:
        update("downgrade", ("group.version", 0), kind=2, ValidateOnly=True)


@scenario("ElectLeaders", "AlterPartitionReassignments", "ListPartitionReassignments")
def placement(s):
    name, _ = s.topic("t")
    for label, kind in (("preferred", 0), ("unclean", 1)):
        s.ask(label, "ElectLeaders", ElectionType=kind, TopicPartitions=[
            {"Topic": topic, "Partitions": [0, 9]} for topic in (name, s.name("none"))])
    for label, topic, partition, replicas in (
            ("unchanged", name, 0, [1]), ("cancel", name, 0, None), ("no replicas", name, 0, []),
            ("unknown broker", name, 0, [9]), ("repeated broker", name, 0, [1, 1]),
            ("unknown partition", name, 9, [1]), ("unknown topic", s.name("none"), 0, [1])):
        s.ask(label, "AlterPartitionReassignments", Topics=[
            {"Name": topic, "Partitions": [{"PartitionIndex": partition, "Replicas": replicas}]}])
    s.ask("unknown broker", "UnregisterBroker", BrokerId=9)
    s.ask("all", "ListPartitionReassignments")
    s.ask("some", "ListPartitionReassignments",
          Topics=[{"Name": topic, "PartitionIndexes": [0]} for topic in (name, s.name("none"))])


@scenario("AlterUserScramCredentials", "DescribeUserScramCredentials")
def users(s):
    user = s.name("u")

    def alter(label, *upsertions, deletions=()):
        valid = {"Name": user, "Mechanism": 1, "Iterations": 4096, "Salt": b"salt",
                 "SaltedPassword": bytes(32)}
        s.ask(label, "AlterUserScramCredentials", Upsertions=[valid | u for u in upsertions],
              Deletions=[{"Name": user, "Mechanism": m} for m in deletions])

    def describe(label, *names):
        s.ask(label, "DescribeUserScramCredentials", Users=[{"Name": name} for name in names])

    def is_listed():
        response = s.do("DescribeUserScramCredentials", Users=[{"Name": user}])
        return response["Results"][0]["CredentialInfos"]

    alter("nothing")
    alter("empty name", {"Name": ""})
    alter("unknown mechanism", {"Mechanism": 3})
    alter("few iterations", {"Iterations": 4095})
    alter("many iterations", {"Iterations": 16385})
    alter("repeated", {}, {})
    alter("delete a missing user", deletions=[1])
    describe("missing", user)
    alter("valid", {"Iterations": 16384})
    wait_until(is_listed)
    describe("one", user)
    describe("repeated", user, user)
    alter("set and delete", {}, deletions=[1])
    alter("delete a missing mechanism", deletions=[2])
    alter("delete", deletions=[1])


@scenario("AlterClientQuotas", "DescribeClientQuotas")
def quotas(s):
    user, rate = ("user", s.name("u")), "producer_byte_rate"

    def alter(label, entity, *ops, **fields):
        s.ask(label, "AlterClientQuotas", **fields, Entries=[{
            "Entity": [{"EntityType": kind, "EntityName": name} for kind, name in entity],
            "Ops": [{"Key": key, "Value": value or 0.0, "Remove": value is None}
                    for key, value in ops]}])

    def describe(label, *components, strict=False):
        s.ask(label, "DescribeClientQuotas", Strict=strict, Components=[
            {"EntityType": kind, "MatchType": match, "Match": name}
            for kind, match, name in components])

    def is_listed():
        return s.do("DescribeClientQuotas", Components=[
            {"EntityType": "user", "MatchType": 0, "Match": user[1]}])["Entries"]

    for label, value in (("zero", 0.0), ("negative", -1.0), ("fraction", 1.5), ("huge", 1e30)):
        alter(label, [user], (rate, value))
    alter("unknown key", [user], ("no.such.key", 1.0))
    alter("remove an unknown key", [user], ("no.such.key", None))
    alter("repeated key", [user], (rate, 1.0), (rate, 2.0))
    alter("no entity", [], (rate, 1.0))
    alter("empty name", [("user", "")], (rate, 1.0))
    alter("unknown type", [("host", "h")], (rate, 1.0))
    alter("dry run", [user], (rate, 1.0), ValidateOnly=True)
    alter("valid", [user], (rate, 1024.0))
    wait_until(is_listed)
    describe("exact", ("user", 0, user[1]), strict=True)
    describe("default", ("user", 1, None))
    describe("with a client ID", ("user", 0, user[1]), ("client-id", 2, None))
    describe("ip", ("ip", 2, None))
    describe("ip and user", ("ip", 2, None), ("user", 2, None))
    describe("repeated type", ("user", 2, None), ("user", 1, None))
    describe("unknown type", ("host", 2, None))
    describe("unknown match", ("user", 9, None))
    describe("exact without a name", ("user", 0, None))
    alter("remove", [user], (rate, None))


@scenario("CreateAcls", "DescribeAcls", "DeleteAcls")
def acls(s):
    everything, match, literal, prefixed = range(1, 5)
    read, write, deny, allow = 3, 4, 2, 3
    name = s.name("t")
    rule = {"ResourceType": TOPIC, "ResourceName": name, "ResourcePatternType": prefixed,
            "Principal": "User:*", "Host": "*", "Operation": read, "PermissionType": allow}
    exact = {"ResourceTypeFilter": TOPIC, "ResourceNameFilter": name, "PatternTypeFilter": prefixed,
             "PrincipalFilter": None, "HostFilter": None, "Operation": read,
             "PermissionType": allow}

    for label, fields in (("valid", {}), ("repeated", {}), ("empty name", {"ResourceName": ""}),
                          ("no principal type", {"Principal": "anna"})):
        s.ask(label, "CreateAcls", Creations=[rule | fields])
    wait_until(lambda: s.do("DescribeAcls", **exact)["Resources"])
    for label, fields in (("exact", {}), ("literal", {"PatternTypeFilter": literal}),
                          ("any pattern", {"PatternTypeFilter": everything}),
                          ("match", {"PatternTypeFilter": match, "ResourceNameFilter": name + "x"}),
                          ("other operation", {"Operation": write}),
                          ("other principal", {"PrincipalFilter": "User:anna"})):
        s.ask(label, "DescribeAcls", **exact | fields)
    s.ask("no match", "DeleteAcls", Filters=[exact | {"PermissionType": deny}])
    s.ask("valid", "DeleteAcls", Filters=[exact])
    wait_until(lambda: not s.do("DescribeAcls", **exact)["Resources"])
    s.ask("all", "DescribeAcls", ResourceTypeFilter=1, ResourceNameFilter=None, Operation=1,
          PrincipalFilter=None, HostFilter=None, PermissionType=1)
