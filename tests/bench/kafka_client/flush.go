// The workloads of rows_flush.py, on topics with flush.messages=1.
package main

import (
	"fmt"
	"math/rand"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const flushPartitions, flushClients = 12, 64

// newFlushTopic also writes one record to each partition, so that all of them are ready.
func newFlushTopic(syncs bool) (name string, drop func()) {
	name = fmt.Sprintf("bench-%d", rand.Int63())
	client := newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	admin := kadm.NewClient(client)
	settings := map[string]*string{}
	if syncs {
		settings["flush.messages"] = kadm.StringPtr("1")
	}
	_, err := admin.CreateTopic(ctx, flushPartitions, int16(*replicas), settings, name)
	must(err)
	for i := range int32(flushPartitions) {
		must(client.ProduceSync(ctx, &kgo.Record{Topic: name, Partition: i}).FirstErr())
	}
	return name, func() {
		_, err := admin.DeleteTopic(ctx, name)
		must(err)
		client.Close()
	}
}

// flushSingle has each client wait for the acknowledgment of one record before it sends the next.
func flushSingle(name string) {
	topic, drop := newFlushTopic(true)
	defer drop()
	value := newValues(100, 1)[0]
	send := func(producer *kgo.Client) {
		record := &kgo.Record{Key: []byte(strconv.Itoa(rand.Int())), Value: value}
		must(producer.ProduceSync(ctx, record).FirstErr())
	}
	var group sync.WaitGroup
	var producers []*kgo.Client
	for range flushClients {
		producer := newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer producer.Close()
		producers = append(producers, producer)
		// These records open the connections.
		group.Go(func() {
			for range flushPartitions {
				send(producer)
			}
		})
	}
	group.Wait()
	measure(name, func(isOver func() bool) int {
		var count atomic.Int64
		for _, producer := range producers {
			group.Go(func() {
				for ; !isOver(); count.Add(1) {
					send(producer)
				}
			})
		}
		group.Wait()
		return int(count.Load())
	})
}

// flushBulk produces records of 1,000 bytes as fast as it can.
func flushBulk(name string, syncs bool) {
	topic, drop := newFlushTopic(syncs)
	defer drop()
	values := newValues(1000, 4096)
	producer := newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(5*time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(50000))
	defer producer.Close()
	measure(name, func(isOver func() bool) (count int) {
		for ; count%1024 != 0 || (!isOver() && count*1000**replicas < maxBytes); count++ {
			record := &kgo.Record{Key: values[count%4093][12:22], Value: values[count%4096]}
			producer.Produce(ctx, record, func(_ *kgo.Record, err error) { must(err) })
		}
		must(producer.Flush(ctx))
		return count
	})
}
