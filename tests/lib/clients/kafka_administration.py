"""Kafka's requests for topics, settings and replicas, encoded by kafka-python."""

from kafka_inspection import Inspector

from kafka.protocol import admin  # isort: skip

TOPIC, BROKER, GROUP = 2, 4, 32
SET, DELETE, APPEND, SUBTRACT = range(4)
OWN, OF_BROKER, OF_ALL_BROKERS, STATIC, DEFAULT = range(1, 6)
PREFERRED, UNCLEAN = range(2)
UNKNOWN_TOPIC, INVALID_TOPIC, TOPIC_DENIED, CLUSTER_DENIED = 3, 17, 29, 31
EXISTS, BAD_PARTITIONS, BAD_FACTOR, BAD_ASSIGNMENT, BAD_CONFIG, BAD_REQUEST = 36, 37, 38, 39, 40, 42
NO_PREFERRED, NO_ELIGIBLE, NOT_NEEDED, NOT_MOVING, UNKNOWN_ID = 80, 83, 84, 85, 100


def new_topic(name: str, partitions: int = -1, factor: int = -1, replicas=(), settings=None):
    """`replicas` has a (partition, brokers) pair for each partition."""
    kind = admin.CreateTopicsRequest.CreatableTopic
    return kind(name=name, num_partitions=partitions, replication_factor=factor,
                assignments=[kind.CreatableReplicaAssignment(partition_index=p, broker_ids=b)
                             for p, b in replicas],
                configs=[kind.CreatableTopicConfig(name=n, value=v)
                         for n, v in (settings or {}).items()])


class Administrator(Inspector):
    """A method that changes one thing returns its error code."""

    def create_all(self, *topics, dry: bool = False, version: int = 7):
        return self.call(admin.CreateTopicsRequest, version, topics=list(topics), timeout_ms=30000,
                         validate_only=dry).topics

    def create(self, *args, dry: bool = False, **options) -> int:
        return int(self.create_all(new_topic(*args, **options), dry=dry)[0].error_code)

    def delete_all(self, *topics):
        """Each topic is a (name, ID) pair."""
        kind = admin.DeleteTopicsRequest
        return self.call(kind, 6, timeout_ms=30000, topics=[
            kind.DeleteTopicState(name=n, topic_id=i) for n, i in topics]).responses

    def delete(self, name: str) -> int:
        return int(self.delete_all((name, None))[0].error_code)

    def grow(self, name: str, count: int, replicas=None, dry: bool = False) -> int:
        kind = admin.CreatePartitionsRequest.CreatePartitionsTopic
        placed = replicas and [kind.CreatePartitionsAssignment(broker_ids=b) for b in replicas]
        return int(self.call(admin.CreatePartitionsRequest, 3, timeout_ms=30000, validate_only=dry,
                             topics=[kind(name=name, count=count, assignments=placed)])
                   .results[0].error_code)

    def alter(self, name: str, *changes, kind: int = TOPIC, dry: bool = False) -> int:
        """Each change is a setting, an operation and a value."""
        resource = admin.IncrementalAlterConfigsRequest.AlterConfigsResource
        return int(self.call(admin.IncrementalAlterConfigsRequest, 1, validate_only=dry, resources=[
            resource(resource_type=kind, resource_name=name, configs=[
                resource.AlterableConfig(name=n, config_operation=o, value=v)
                for n, o, v in changes])]).responses[0].error_code)

    def replace(self, name: str, settings, dry: bool = False, version: int = 2,
                kind: int = TOPIC) -> int:
        resource = admin.AlterConfigsRequest.AlterConfigsResource
        return int(self.call(admin.AlterConfigsRequest, version, validate_only=dry, resources=[
            resource(resource_type=kind, resource_name=name, configs=[
                resource.AlterableConfig(name=n, value=v) for n, v in settings.items()])])
                   .responses[0].error_code)

    def describe(self, name: str, kind: int = TOPIC, keys=None):
        """The error, or the entries by name."""
        resource = admin.DescribeConfigsRequest.DescribeConfigsResource(
            resource_type=kind, resource_name=name, configuration_keys=keys)
        (got,) = self.call(admin.DescribeConfigsRequest, 4, resources=[resource],
                           include_synonyms=True, include_documentation=False).results
        return got.error_code or {c.name: c for c in got.configs}

    def own(self, name: str) -> dict[str, str]:
        return {n: c.value for n, c in self.describe(name).items() if c.config_source == OWN}

    def synonyms(self, name: str, key: str, kind: int = TOPIC):
        return [(s.name, s.value, s.source) for s in self.describe(name, kind, [key])[key].synonyms]

    def elect(self, election: int, name: str = "", *numbers: int):
        """The error, or the errors by (topic, partition). Without a name, for all partitions."""
        kind = admin.ElectLeadersRequest
        got = self.call(kind, 2, election_type=election, timeout_ms=30000, topic_partitions=[
            kind.TopicPartitions(topic=name, partitions=numbers)] if name else None)
        return got.error_code or {(t.topic, p.partition_id): p.error_code
                                  for t in got.replica_election_results for p in t.partition_result}

    def reassign(self, name: str, replicas, changes_factor: bool = True):
        """The error, or that of each partition. `replicas` maps a partition to brokers or None."""
        kind = admin.AlterPartitionReassignmentsRequest.ReassignableTopic
        moves = [kind.ReassignablePartition(partition_index=p, replicas=b)
                 for p, b in replicas.items()]
        got = self.call(admin.AlterPartitionReassignmentsRequest, 1, timeout_ms=30000,
                        allow_replication_factor_change=changes_factor,
                        topics=[kind(name=name, partitions=moves)])
        return got.error_code or [p.error_code for p in got.responses[0].partitions]

    def moves(self):
        """The replicas, adding replicas and removing replicas by (topic, partition)."""
        got = self.call(admin.ListPartitionReassignmentsRequest, 0, timeout_ms=30000, topics=None)
        return {(t.name, p.partition_index): (p.replicas, p.adding_replicas, p.removing_replicas)
                for t in got.topics for p in t.partitions}
