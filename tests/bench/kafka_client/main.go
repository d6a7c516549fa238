// A Kafka client for the benchmarks in rows_kafka.py and rows_cost.py. It runs workloads against any
// Kafka-compatible cluster with franz-go, and prints the results as one JSON object.
//
//	kafka_client -brokers 127.0.0.1:9092 -replicas 3 -pids 12,13,14 WORKLOAD...
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var (
	brokers    = flag.String("brokers", "127.0.0.1:9092", "bootstrap addresses")
	replicas   = flag.Int("replicas", 1, "replication factor")
	pids       = flag.String("pids", "", "the server's processes, for its CPU time")
	seconds    = flag.Float64("seconds", 3, "duration of each workload")
	authority  = flag.String("ca", "", "use TLS and SCRAM, and trust this certificate")
	login      = flag.String("login", "", "USER:PASSWORD for SCRAM")
	mount      = flag.String("mount", "", "run the workloads of queue.go on this mount")
	beanstalkd = flag.String("beanstalkd", "", "run them on the beanstalkd at this address")
	setting    = flag.String("setting", "", "NAME=VALUE for the topics that the workloads create")
	writeback  = flag.Bool("writeback", false, "also measure the kernel's work to write the records")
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

// secureOptions are those for TLS and a SCRAM login.
func secureOptions() []kgo.Opt {
	pem, err := os.ReadFile(*authority)
	must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	user, password, _ := strings.Cut(*login, ":")
	return []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism())}
}

func newClient(options ...kgo.Opt) *kgo.Client {
	if *authority != "" {
		options = append(options, secureOptions()...)
	}
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(*brokers, ",")...),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	must(err)
	return client
}

func newTopic(partitions int) (name string, drop func()) {
	name = fmt.Sprintf("bench-%d", rand.Int63())
	return name, createTopic(name, partitions)
}

// createTopic also writes one record to each partition, so that all of them are ready.
func createTopic(name string, partitions int) (drop func()) {
	client := newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(client)
	// Kafka creates fewer than 10,000 partitions per request.
	const step = 5000
	settings := map[string]*string{}
	if key, value, found := strings.Cut(*setting, "="); found {
		settings[key] = &value
	}
	_, err := admin.CreateTopic(ctx, int32(min(partitions, step)), int16(*replicas), settings, name)
	must(err)
	for count := step; count < partitions; count += step {
		responses, err := admin.UpdatePartitions(ctx, min(partitions, count+step), name)
		must(err)
		must(responses.Error())
	}
	for partitions > step {
		topics, err := admin.ListTopics(ctx, name)
		must(err)
		if len(topics[name].Partitions) == partitions {
			break
		}
	}
	var records []*kgo.Record
	for i := range partitions {
		records = append(records, &kgo.Record{Topic: name, Partition: int32(i)})
	}
	must(client.ProduceSync(ctx, records...).FirstErr())
	return func() {
		_, err := admin.DeleteTopic(ctx, name)
		must(err)
		client.Close()
	}
}

// newValues returns JSON events that compress to about a quarter.
func newValues(size, count int) (values [][]byte) {
	random := rand.New(rand.NewSource(1))
	for range count {
		value := []byte("{")
		for len(value) < size {
			value = fmt.Appendf(value, `"user_id":"user_%d","status":"%s","amount":%d.99,`,
				random.Intn(9999), []string{"pending", "paid", "shipped"}[random.Intn(3)],
				random.Intn(500))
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
	values, count := newValues(size, 4096), 0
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
	consumeAll("consume_"+name, topic, partitions+1+count)
	// topicfs verifies these batches only for their first consumer.
	if name == "plain" {
		consumeAll("reread_plain", topic, partitions+1+count)
	}
}

func consumeAll(name, topic string, count int) {
	var consumer *kgo.Client
	measure(name, func(func() bool) int {
		consumer = newClient(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(50*time.Millisecond))
		consume(consumer, count)
		return count
	})
	consumer.Close()
}

// single has each client wait for the acknowledgement of one record before it sends the next.
func single(name string, clients int) {
	topic, drop := newTopic(4)
	defer drop()
	value := newValues(100, 1)[0]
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
	for _, workload := range []struct {
		name string
		run  func(name string)
	}{
		{"small", func(name string) { bulk(name, 100, 1, kgo.NoCompression()) }},
		{"encoded", func(name string) { encoded(name, 100) }},
		{"plain", func(name string) { bulk(name, 1000, 16, kgo.NoCompression()) }},
		{"gzip", func(name string) { bulk(name, 1000, 16, kgo.GzipCompression()) }},
		{"snappy", func(name string) { bulk(name, 1000, 16, kgo.SnappyCompression()) }},
		{"lz4", func(name string) { bulk(name, 1000, 16, kgo.Lz4Compression()) }},
		{"zstd", func(name string) { bulk(name, 1000, 100, kgo.ZstdCompression()) }},
		{"single16", func(name string) { single(name, 16) }},
		{"latency100", func(name string) { latency(name, 100) }},
		{"load_plain", func(name string) { fanOut(name, kgo.NoCompression()) }},
		{"load_lz4", func(name string) { fanOut(name, kgo.Lz4Compression()) }},
		{"paced", paced},
		{"light_produce", lightProduce.run},
		{"light_single", lightSingle.run},
		{"batches16", lightBatches(16).run},
		{"batches100", lightBatches(100).run},
		{"keyed", lightKeyed.run},
		{"tail", lightTail.run},
		{"bulk", lightBulk.run},
		{"java", java},
		{"day", day},
		{"rolling", rolling},
		{"ready", ready},
		{"scaling", scaling},
		{"fill", fill},
		{"read", read},
		{"purge", purge},
		{"mirrored", mirrored},
		{"flush_single", flushSingle},
		{"flush_bulk", func(name string) { flushBulk(name, true) }},
		{"unsynced_bulk", func(name string) { flushBulk(name, false) }},
		{"crowd", crowd},
		{"key_fill_plain", func(string) { keyFill(kgo.NoCompression()) }},
		{"key_fill_zstd", func(string) { keyFill(kgo.ZstdCompression()) }},
		{"key_read", keyRead},
		{"key_absent", keyAbsent},
		{"key_follow", keyFollow},
		{"nats_fill", natsFill},
		{"nats_read", natsRead},
	} {
		if slices.Contains(flag.Args(), workload.name) {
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
