// A client that does no work per record. It sends one encoded batch again and again, and it reads
// only the headers of the batches that it fetches. Its results therefore show the limit of the
// server. It needs a single broker.
package main

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Positions in a batch. The length counts the bytes after it, and so does the CRC.
const lengthAt, afterLength, crcAt, afterCRC, lastDeltaAt = 8, 12, 17, 21, 23

// As franz-go does by default: batches of almost 1 MB, and five requests in flight.
const batchRecords, inFlight = 8000, 5

func encodeBatch(values [][]byte, count int) []byte {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: int32(count - 1),
		FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: int32(count)}
	for i := range count {
		record := kmsg.Record{OffsetDelta: int32(i), Key: values[i%4093][12:22], Value: values[i%4096]}
		body := record.AppendTo(nil)[1:] // without the length of 0
		batch.Records = append(kbin.AppendVarint(batch.Records, int32(len(body))), body...)
	}
	bytes := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(bytes[lengthAt:], uint32(len(bytes)-afterLength))
	binary.BigEndian.PutUint32(bytes[crcAt:],
		crc32.Checksum(bytes[afterCRC:], crc32.MakeTable(crc32.Castagnoli)))
	return bytes
}

func sendBatch(client *kgo.Client, topic kadm.TopicDetail, batch []byte) {
	request := kmsg.NewPtrProduceRequest()
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: topic.Topic, TopicID: topic.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	must(err)
	must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}

// fetchBatches returns the offset after the complete batches of one response.
func fetchBatches(client *kgo.Client, topic kadm.TopicDetail, offset int64) int64 {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID,
		Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	must(err)
	must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	return offsetAfter(response.Topics[0].Partitions[0].RecordBatches, offset)
}

// offsetAfter returns the offset after the last complete batch, or `offset` if there is none.
func offsetAfter(batches []byte, offset int64) int64 {
	for rest := batches; len(rest) >= afterLength; {
		size := afterLength + int(binary.BigEndian.Uint32(rest[lengthAt:]))
		if size > len(rest) {
			break
		}
		offset = int64(binary.BigEndian.Uint64(rest)) +
			int64(binary.BigEndian.Uint32(rest[lastDeltaAt:])) + 1
		rest = rest[size:]
	}
	return offset
}

// encoded is the workload of bulk() with one partition and no compression.
func encoded(name string, size int) {
	topicName, drop := newTopic(1)
	defer drop()
	client := newClient()
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(ctx, topicName)
	must(err)
	topic, batch := topics[topicName], encodeBatch(newValues(size, 4096), batchRecords)
	var count atomic.Int64
	measure("produce_"+name, func(isOver func() bool) int {
		var group sync.WaitGroup
		for range inFlight {
			group.Go(func() {
				for !isOver() && count.Load()*int64(size) < maxBytes {
					sendBatch(client, topic, batch)
					count.Add(batchRecords)
				}
			})
		}
		group.Wait()
		return int(count.Load())
	})
	measure("consume_"+name, func(func() bool) int {
		for offset := int64(0); offset <= count.Load(); {
			offset = fetchBatches(client, topic, offset)
		}
		return int(count.Load())
	})
}
