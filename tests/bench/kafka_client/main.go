// A Kafka client for the benchmarks in rows_kafka.py. It runs workloads against any Kafka-compatible
// cluster with franz-go, and prints the results as one JSON object.
//
//	kafka_client -brokers 127.0.0.1:9092 -replicas 3 -pids 12,13,14 [WORKLOAD]...
//	kafka_client -baseline
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	brokers    = flag.String("brokers", "127.0.0.1:9092", "bootstrap addresses")
	replicas   = flag.Int("replicas", 1, "replication factor")
	pids       = flag.String("pids", "", "the server's processes, for its CPU time")
	seconds    = flag.Float64("seconds", 3, "duration of each workload")
	isServer   = flag.Bool("baseline", false, "run the server in baseline.go instead")
	mount      = flag.String("mount", "", "run the workloads of queue.go on this mount")
	beanstalkd = flag.String("beanstalkd", "", "run them on the beanstalkd at this address")
	ctx        = context.Background()
	results    = map[string]float64{}
)

// The most bytes that one workload produces, so that they stay in the page cache.
const maxBytes = 1e9

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// serverCPU returns the CPU time of the server's processes in nanoseconds.
func serverCPU() (ns float64) {
	for _, pid := range strings.Split(*pids, ",") {
		stat, err := os.ReadFile(filepath.Join("/proc", pid, "stat"))
		if err != nil || pid == "" {
			continue
		}
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+2:]))
		user, _ := strconv.Atoi(fields[11])
		system, _ := strconv.Atoi(fields[12])
		ns += float64(user+system) * 1e7
	}
	return ns
}

// clientCPU returns the CPU time of this process in nanoseconds.
func clientCPU() float64 {
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano() + usage.Stime.Nano())
}

// measure runs work, which returns a count of records. It stores the rate, and the CPU time per
// record of the server and of the client.
func measure(name string, work func(isOver func() bool) int) {
	start, server, client := time.Now(), serverCPU(), clientCPU()
	count := float64(work(func() bool { return time.Since(start).Seconds() >= *seconds }))
	results[name] = count / time.Since(start).Seconds()
	results[name+"_cpu"] = (serverCPU() - server) / count
	results[name+"_client_cpu"] = (clientCPU() - client) / count
}

func newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(*brokers, ",")...),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	must(err)
	return client
}

// newTopic creates a topic and writes one record to each partition, so that all of them are ready.
func newTopic(partitions int) (name string, drop func()) {
	name = fmt.Sprintf("bench-%d", rand.Int63())
	client := newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(ctx, int32(partitions), int16(*replicas), nil, name)
	must(err)
	var records []*kgo.Record
	for i := range partitions {
		records = append(records, &kgo.Record{Topic: name, Partition: int32(i)})
	}
	must(client.ProduceSync(ctx, records...).FirstErr())
	return name, func() {
		_, err := admin.DeleteTopic(ctx, name)
		must(err)
		client.Close()
	}
}

// newValues returns JSON events that compress to about a quarter.
func newValues(size int) (values [][]byte) {
	for range 4096 {
		value := []byte("{")
		for len(value) < size {
			value = fmt.Appendf(value, `"user_id":"user_%d","status":"%s","amount":%d.99,`,
				rand.Intn(9999), []string{"pending", "paid", "shipped"}[rand.Intn(3)],
				rand.Intn(500))
		}
		values = append(values, value[:size])
	}
	return values
}

func consume(client *kgo.Client, count int) {
	for count > 0 {
		fetches := client.PollFetches(ctx)
		must(fetches.Err())
		count -= fetches.NumRecords()
	}
}

// bulk produces as fast as it can, and then consumes the records from the start.
func bulk(name string, size, partitions int, codec kgo.CompressionCodec) {
	topic, drop := newTopic(partitions)
	defer drop()
	values, count := newValues(size), 0
	producer := newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(codec),
		kgo.ProducerLinger(5*time.Millisecond), kgo.MaxBufferedRecords(50000))
	must(producer.ProduceSync(ctx, &kgo.Record{Value: values[0]}).FirstErr())
	measure("produce_"+name, func(isOver func() bool) int {
		for ; count%1024 != 0 || (!isOver() && count*size < maxBytes); count++ {
			record := &kgo.Record{Key: values[count%4093][12:22], Value: values[count%4096]}
			producer.Produce(ctx, record, func(_ *kgo.Record, err error) { must(err) })
		}
		must(producer.Flush(ctx))
		return count
	})
	producer.Close()
	consumer := newClient(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(50*time.Millisecond))
	defer consumer.Close()
	measure("consume_"+name, func(func() bool) int {
		consume(consumer, partitions+1+count)
		return count
	})
}

// single has each client wait for the acknowledgement of one record before it sends the next.
func single(name string, clients int) {
	topic, drop := newTopic(4)
	defer drop()
	value := newValues(100)[0]
	var producers []*kgo.Client
	for range clients {
		producer := newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer producer.Close()
		must(producer.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr())
		producers = append(producers, producer)
	}
	measure(name, func(isOver func() bool) int {
		var group sync.WaitGroup
		var count atomic.Int64
		for _, producer := range producers {
			group.Go(func() {
				for !isOver() {
					must(producer.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr())
					count.Add(1)
				}
			})
		}
		group.Wait()
		return int(count.Load())
	})
}

// latency stores the median time from producing a record until a consumer of all partitions has it.
func latency(name string, partitions int) {
	const warmUp = 200
	topic, drop := newTopic(partitions)
	defer drop()
	producer := newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
	defer producer.Close()
	consumer := newClient(kgo.ConsumeTopics(topic))
	defer consumer.Close()
	consume(consumer, partitions)
	var times []time.Duration
	measure(name, func(isOver func() bool) int {
		for len(times) < 2*warmUp || !isOver() {
			record := &kgo.Record{Key: []byte(strconv.Itoa(len(times))), Value: make([]byte, 100)}
			start := time.Now()
			producer.Produce(ctx, record, nil)
			consume(consumer, 1)
			times = append(times, time.Since(start))
			time.Sleep(500 * time.Microsecond)
		}
		return len(times)
	})
	times = times[warmUp:]
	slices.Sort(times)
	results[name] = float64(times[len(times)/2].Nanoseconds())
}

func main() {
	flag.Parse()
	if *isServer {
		serveBaseline()
	}
	for _, workload := range []struct {
		name string
		run  func(name string)
	}{
		{"small", func(name string) { bulk(name, 100, 1, kgo.NoCompression()) }},
		{"encoded", func(name string) { encoded(name, 100) }},
		{"plain", func(name string) { bulk(name, 1000, 16, kgo.NoCompression()) }},
		{"lz4", func(name string) { bulk(name, 1000, 16, kgo.Lz4Compression()) }},
		{"zstd", func(name string) { bulk(name, 1000, 100, kgo.ZstdCompression()) }},
		{"single1", func(name string) { single(name, 1) }},
		{"single16", func(name string) { single(name, 16) }},
		{"latency1", func(name string) { latency(name, 1) }},
		{"latency100", func(name string) { latency(name, 100) }},
		{"latency1000", func(name string) { latency(name, 1000) }},
	} {
		isDefault := flag.NArg() == 0 && workload.name != "encoded"
		if isDefault || slices.Contains(flag.Args(), workload.name) {
			workload.run(workload.name)
		}
	}
	for _, name := range flag.Args() {
		if run := queueWorkloads[name]; run != nil {
			run(name)
		}
	}
	must(json.NewEncoder(os.Stdout).Encode(results))
}
