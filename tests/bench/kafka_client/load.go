// The design load at a fraction of its rate: one producer at a fixed rate, and three consumers.
package main

import (
	"encoding/binary"
	"flag"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var loadRate = flag.Int("load-rate", 80000, "records of 1 KB per second in the load workloads")

// threadCPU returns the CPU time of each of the server's threads in nanoseconds.
func threadCPU() map[string]float64 {
	all := map[string]float64{}
	for _, pid := range strings.Split(*pids, ",") {
		files, _ := filepath.Glob("/proc/" + pid + "/task/*/schedstat")
		for _, file := range files {
			if number, err := readNumberAfter(file, ""); err == nil {
				all[file] = number
			}
		}
	}
	return all
}

// receive returns the time from each record's creation, which is its key, until its arrival.
func receive(consumer *kgo.Client, count int) []time.Duration {
	took := make([]time.Duration, 0, count)
	for len(took) < count {
		fetches := consumer.PollFetches(ctx)
		must(fetches.Err())
		now := time.Now().UnixNano()
		fetches.EachRecord(func(record *kgo.Record) {
			took = append(took, time.Duration(now-int64(binary.BigEndian.Uint64(record.Key))))
		})
	}
	return took
}

// fanOut stores the end-to-end p99, and the CPU time per record of the server's busiest thread,
// which limits the rate on a machine with more cores.
func fanOut(name string, codec kgo.CompressionCodec) {
	const partitions = 12
	topic, drop := newTopic(partitions)
	defer drop()
	count, values := int(float64(*loadRate)**seconds), newValues(1000, 4096)
	producer := newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(codec),
		kgo.ProducerLinger(10*time.Millisecond))
	defer producer.Close()
	// These records connect the producer to all brokers.
	const warmUp = 10 * partitions
	var first []*kgo.Record
	for i := range warmUp {
		first = append(first, &kgo.Record{Key: []byte{byte(i)}})
	}
	must(producer.ProduceSync(ctx, first...).FirstErr())
	var group sync.WaitGroup
	took := make([][]time.Duration, 3)
	for i := range took {
		consumer := newClient(kgo.ConsumeTopics(topic))
		defer consumer.Close()
		consume(consumer, partitions+warmUp)
		group.Go(func() { took[i] = receive(consumer, count) })
	}
	before, stolen := threadCPU(), stolenSeconds()
	measure(name, func(func() bool) int {
		start := time.Now()
		for n := range count {
			if n%100 == 0 {
				time.Sleep(time.Until(start.Add(time.Duration(n) * time.Second / time.Duration(*loadRate))))
			}
			key := binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))
			producer.Produce(ctx, &kgo.Record{Key: key, Value: values[n%len(values)]},
				func(_ *kgo.Record, err error) { must(err) })
		}
		group.Wait()
		return count
	})
	results[name+"_stolen"] = stolenSeconds() - stolen
	for thread, spent := range threadCPU() {
		results[name+"_busiest"] = max(results[name+"_busiest"], (spent-before[thread])/float64(count))
	}
	all := slices.Concat(took...)
	slices.Sort(all)
	results[name+"_p99"] = float64(all[len(all)*99/100].Nanoseconds())
}

// paced stores the p95 of publishing 30 MB/s to 16 partitions. A latency counts from the time at
// which its record was due, so a pause of the server cannot hide by delaying the producer.
func paced(name string) {
	const rate, warmUp = 30000, 2 * 30000
	topic, drop := newTopic(16)
	defer drop()
	count, values := warmUp+int(rate**seconds), newValues(1000, 4096)
	producer := newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(200000))
	defer producer.Close()
	took, start := make([]time.Duration, count), time.Now()
	for n := range count {
		due := start.Add(time.Duration(n) * time.Second / rate)
		time.Sleep(time.Until(due))
		key := binary.BigEndian.AppendUint64(nil, uint64(n))
		producer.Produce(ctx, &kgo.Record{Key: key, Value: values[n%len(values)]},
			func(_ *kgo.Record, err error) {
				must(err)
				took[n] = time.Since(due)
			})
	}
	must(producer.Flush(ctx))
	took = took[warmUp:]
	slices.Sort(took)
	results[name+"_p95"] = float64(took[len(took)*95/100].Nanoseconds())
}
