// Workloads for a topic that outlives this program, so that the caller can measure its files or
// restart the server. "fill" writes the same records in full batches to every server, and "read"
// consumes them.
package main

import (
	"errors"
	"flag"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	storedTopic      = flag.String("topic", "stored", "the topic of fill and read")
	storedPartitions = flag.Int("partitions", 6, "its partitions")
	storedRecords    = flag.Int("records", 100000, "its records")
	valueSize        = flag.Int("size", 200, "the bytes of a value")
	batchSize        = flag.Int("batch", 16384, "the bytes of a batch before compression")
	codecName        = flag.String("codec", "zstd", "the producer's compression.type")
	hasKeys          = flag.Bool("keys", false, "give each record a key and two headers")
	perTransaction   = flag.Int("transaction", 0, "the records of a transaction; 0: no transactions")
)

var codecs = map[string]kgo.CompressionCodec{"none": kgo.NoCompression(),
	"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(),
	"zstd": kgo.ZstdCompression()}

// The values repeat only after this many bytes, which exceeds the window of every codec.
const distinctBytes = 10 << 20

func storedRecord(values [][]byte, i int) *kgo.Record {
	record := &kgo.Record{Value: values[i%len(values)], Partition: int32(i % *storedPartitions),
		Timestamp: started.Add(time.Duration(i) * 50 * time.Microsecond)}
	if *hasKeys {
		record.Key = values[(i+1)%len(values)][12:22]
		record.Headers = []kgo.RecordHeader{{Key: "content-type", Value: []byte("application/json")},
			{Key: "origin", Value: values[(i+2)%len(values)][12:22]}}
	}
	return record
}

var started = time.Now()

// ready fails until all brokers have joined, and the topic exists with one empty partition.
func ready(string) {
	admin := kadm.NewClient(newClient(kgo.RequestRetries(0)))
	defer admin.Close()
	joined, err := admin.ListBrokers(ctx)
	must(err)
	if len(joined) <= strings.Count(*brokers, ",") {
		must(errors.New("a broker has not joined"))
	}
	_, err = admin.CreateTopic(ctx, 1, int16(*replicas), nil, *storedTopic)
	if !errors.Is(err, kerr.TopicAlreadyExists) {
		must(err)
	}
	ends, err := admin.ListEndOffsets(ctx, *storedTopic)
	must(errors.Join(err, ends.Error()))
}

func fill(name string) {
	createTopic(*storedTopic, *storedPartitions)
	values := newValues(*valueSize, distinctBytes / *valueSize)
	options := []kgo.Opt{kgo.DefaultProduceTopic(*storedTopic), kgo.ProducerLinger(time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(int32(*batchSize)),
		kgo.ProducerBatchCompression(codecs[*codecName]), kgo.MaxBufferedRecords(*storedRecords + 1)}
	step := *storedRecords
	if *perTransaction > 0 {
		options, step = append(options, kgo.TransactionalID(*storedTopic)), *perTransaction
	}
	producer := newClient(options...)
	defer producer.Close()
	_, _, err := producer.ProducerID(ctx)
	must(err)
	measure(name, func(func() bool) int {
		for first := 0; first < *storedRecords; first += step {
			if *perTransaction > 0 {
				must(producer.BeginTransaction())
			}
			for i := first; i < min(first+step, *storedRecords); i++ {
				producer.Produce(ctx, storedRecord(values, i), func(_ *kgo.Record, err error) { must(err) })
			}
			must(producer.Flush(ctx))
			if *perTransaction > 0 {
				must(producer.EndTransaction(ctx, kgo.TryCommit))
			}
		}
		return *storedRecords
	})
}

func read(name string) {
	consumeAll(name, *storedTopic, *storedPartitions+*storedRecords)
}
