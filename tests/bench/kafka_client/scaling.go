// The workload of rows_scaling.py.
package main

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// For each broker: the partitions, and the records that may be produced but not yet consumed.
const scalingPartitions, scalingWindow = 4, 4000

const scalingConsumers = 3

// scaling spreads 1 KB records evenly over all partitions, as fast as three consumers read all of
// them. The slowest broker therefore limits the rate. A record counts when every consumer has it.
func scaling(name string) {
	brokerCount := strings.Count(*brokers, ",") + 1
	partitions := brokerCount * scalingPartitions
	topic, _ := newTopic(partitions)
	var consumed [scalingConsumers]atomic.Int64
	delivered := func() int {
		least := consumed[0].Load()
		for i := range consumed {
			least = min(least, consumed[i].Load())
		}
		return int(least)
	}
	for i := range consumed {
		go func() {
			for client := newClient(kgo.ConsumeTopics(topic)); ; {
				fetches := client.PollFetches(ctx)
				must(fetches.Err())
				consumed[i].Add(int64(fetches.NumRecords()))
			}
		}()
	}
	go func() {
		values, window := newValues(1000, 4096), brokerCount*scalingWindow
		client := newClient(kgo.DefaultProduceTopic(topic), kgo.MaxBufferedRecords(window),
			kgo.ProducerLinger(5*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		for count := 0; ; count++ {
			for count-delivered() >= window {
				time.Sleep(5 * time.Millisecond)
			}
			client.Produce(ctx, &kgo.Record{Value: values[count%len(values)],
				Partition: int32(count % partitions)}, func(_ *kgo.Record, err error) { must(err) })
		}
	}()
	waitFor(func() bool { return delivered() > brokerCount*scalingWindow })
	measure(name, func(isOver func() bool) int {
		before := delivered()
		waitFor(isOver)
		return delivered() - before
	})
}
