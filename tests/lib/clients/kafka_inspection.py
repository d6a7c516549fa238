"""Kafka's read-only administration requests, encoded by kafka-python."""

import struct

from kafka_wire import Connection, sized
from t import assert_eq

from kafka.protocol import admin, metadata  # isort: skip


class Inspector(Connection):
    def call(self, kind, version: int, **fields):
        """Sends a request of that class, and returns the response."""
        request = kind[version](**fields)
        request.with_header(correlation_id=77)
        self.socket.sendall(sized(bytes(request.encode(header=True))))
        data = self.responses.read(struct.unpack(">i", self.responses.read(4))[0])
        name = kind.name.replace("Request", "Response")
        response = getattr(admin if hasattr(admin, name) else metadata, name)[version]
        return response.decode(data, header=True)

    def page(self, names=(), limit: int = 2000, cursor=None):
        """DescribeTopicPartitions. Returns (name, error, partitions) of each topic, and the next
        cursor."""
        kind = admin.DescribeTopicPartitionsRequest
        start = cursor and kind.Cursor(topic_name=cursor[0], partition_index=cursor[1])
        got = self.call(kind, 0, topics=[kind.TopicRequest(name=n) for n in names],
                        response_partition_limit=limit, cursor=start)
        after = got.next_cursor and (got.next_cursor.topic_name, got.next_cursor.partition_index)
        return [(t.name, t.error_code, [p.partition_index for p in t.partitions])
                for t in got.topics], after

    def log_dir(self, topics=None, version: int = 4):
        kind = admin.DescribeLogDirsRequest
        wanted = topics and [kind.DescribableLogDirTopic(topic=t, partitions=p) for t, p in topics]
        (directory,) = self.call(kind, version, topics=wanted).results
        assert_eq(0, directory.error_code)
        return directory

    def sizes(self, topics=None, version: int = 4) -> list[tuple[str, int, int]]:
        return [(t.name, p.partition_index, p.partition_size)
                for t in self.log_dir(topics, version).topics for p in t.partitions]

    def quorum(self, version: int = 2, name: str = "__cluster_metadata"):
        data = admin.DescribeQuorumRequest.TopicData
        topic = data(topic_name=name, partitions=[data.PartitionData(partition_index=0)])
        return self.call(admin.DescribeQuorumRequest, version, topics=[topic])

    def producers(self, name: str, *numbers: int):
        """For each partition: its error, or the sorted (ID, epoch, last sequence, start of the
        open transaction) of its producers."""
        kind = admin.DescribeProducersRequest
        got = self.call(kind, 0, topics=[kind.TopicRequest(name=name, partition_indexes=numbers)])
        return [p.error_code or sorted((a.producer_id, a.producer_epoch, a.last_sequence,
                                        a.current_txn_start_offset) for a in p.active_producers)
                for p in got.topics[0].partitions]

    def transaction(self, name: str):
        got = self.call(admin.DescribeTransactionsRequest, 0, transactional_ids=[name])
        return got.transaction_states[0]

    def listing(self, version: int = 2, **filters):
        return self.call(admin.ListTransactionsRequest, version,
                         **{"state_filters": [], "producer_id_filters": [], **filters})

    def transactions(self, version: int = 2, **filters):
        """The error, or the sorted (ID, state) pairs."""
        got = self.listing(version, **filters)
        return got.error_code or sorted((t.transactional_id, t.transaction_state)
                                        for t in got.transaction_states)
