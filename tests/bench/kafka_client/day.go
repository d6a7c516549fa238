// The workloads of rows_day.py: a steady load, during maintenance and during a rolling restart.
package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	liveRate       = 20000 // records of 1,000 bytes per second
	livePartitions = 6
	olderRecords   = 300000 // in each topic that the maintenance works on
)

// The default backoff of 250 ms would hide the server's share of a pause.
var quickRetry = kgo.RetryBackoffFn(func(int) time.Duration { return 5 * time.Millisecond })

func waitFor(condition func() bool) {
	for !condition() {
		time.Sleep(200 * time.Millisecond)
	}
}

// liveLoad produces and consumes at liveRate. A key has the time when its record was due, so a
// producer that falls behind does not hide the delay.
type liveLoad struct {
	topic            string
	start            time.Time
	from, sent, errs atomic.Int64
	isOver           atomic.Bool
	times            []time.Duration
}

func (load *liveLoad) produce() {
	client := newClient(kgo.DefaultProduceTopic(load.topic), kgo.ProducerLinger(0), quickRetry,
		kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.MaxBufferedRecords(200000),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	const burst = 50
	values := newValues(1000, 4096)
	for count, isLast := 0, false; !isLast; count += burst {
		due := time.Duration(count) * time.Second / liveRate
		time.Sleep(due - time.Since(load.start))
		if isLast = load.isOver.Load(); isLast {
			load.sent.Store(int64(count + burst))
		}
		key := binary.BigEndian.AppendUint64(nil, uint64(due))
		for i := range burst {
			client.Produce(ctx, &kgo.Record{Key: key, Value: values[(count+i)%len(values)],
				Partition: int32(count / burst % livePartitions)},
				func(_ *kgo.Record, err error) { must(err) })
		}
	}
	must(client.Flush(ctx))
}

func (load *liveLoad) consume() {
	client := newClient(kgo.ConsumeTopics(load.topic), kgo.FetchMaxWait(500*time.Millisecond),
		quickRetry)
	defer client.Close()
	for count := int64(0); load.sent.Load() == 0 || count < load.sent.Load(); {
		fetches := client.PollFetches(ctx)
		now := time.Since(load.start)
		load.errs.Add(int64(len(fetches.Errors())))
		for record := range fetches.RecordsAll() {
			if record.Key == nil {
				continue
			}
			count++
			due := int64(binary.BigEndian.Uint64(record.Key))
			if from := load.from.Load(); from != 0 && due >= from {
				load.times = append(load.times, now-time.Duration(due))
			}
		}
	}
}

// underLoad stores the end-to-end latency while work runs. The load first warms up the server.
func underLoad(name string, work func()) {
	topic, drop := newTopic(livePartitions)
	defer drop()
	load := &liveLoad{topic: topic, start: time.Now()}
	var group sync.WaitGroup
	group.Go(load.produce)
	group.Go(load.consume)
	time.Sleep(time.Duration(*seconds * float64(time.Second)))
	load.from.Store(int64(time.Since(load.start)))
	stolen, start := stolenSeconds(), time.Now()
	work()
	results[name+"_stolen"] = 100 * (stolenSeconds() - stolen) / time.Since(start).Seconds()
	load.isOver.Store(true)
	group.Wait()
	slices.Sort(load.times)
	for key, share := range map[string]float64{"p50": .5, "p99": .99, "p999": .999, "max": 1} {
		results[name+"_"+key] = float64(load.times[int(share*float64(len(load.times)-1))])
	}
	results[name+"_errors"] = float64(load.errs.Load())
}

// olderTopic creates a partition with olderRecords records, and with few distinct keys.
func olderTopic(admin *kadm.Client, replicas int16) string {
	topic := fmt.Sprintf("older-%d", rand.Int63())
	_, err := admin.CreateTopic(ctx, 1, replicas,
		map[string]*string{"segment.bytes": kadm.StringPtr("33554432")}, topic)
	must(err)
	client := newClient(kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(kgo.Lz4Compression()))
	defer client.Close()
	values := newValues(1000, 4096)
	for i := range olderRecords {
		client.Produce(ctx, &kgo.Record{Key: fmt.Append(nil, i%10000), Value: values[i%4096]},
			func(_ *kgo.Record, err error) { must(err) })
	}
	must(client.Flush(ctx))
	return topic
}

// shrink changes a setting, and waits until it has removed the topic's first record.
func shrink(admin *kadm.Client, topic, setting, value string) {
	responses, err := admin.AlterTopicConfigs(ctx,
		[]kadm.AlterConfig{{Name: setting, Value: &value}}, topic)
	must(err)
	must(responses[0].Err)
	waitFor(func() bool {
		client := newClient(kgo.ConsumeTopics(topic), kgo.FetchMaxPartitionBytes(1))
		defer client.Close()
		time.Sleep(time.Second)
		records := client.PollRecords(ctx, 1).Records()
		return len(records) > 0 && records[0].Offset > 0
	})
}

// move replaces the second of two replicas with the remaining broker.
func move(admin *kadm.Client, topic string) {
	replicasNow := func() []int32 {
		topics, err := admin.ListTopics(ctx, topic)
		must(err)
		return topics[topic].Partitions[0].Replicas
	}
	old := replicasNow()
	wanted := []int32{old[0], 1 + 2 + 3 - old[0] - old[1]}
	responses, err := admin.AlterPartitionAssignments(ctx,
		kadm.AlterPartitionAssignmentsReq{topic: {0: wanted}})
	must(errors.Join(err, responses.Error()))
	waitFor(func() bool { return slices.Equal(replicasNow(), wanted) })
}

// day starts a maintenance task every four seconds, and waits for all of them.
func day(name string) {
	admin := kadm.NewClient(newClient())
	defer admin.Close()
	expiring, compacted, moved := olderTopic(admin, 3), olderTopic(admin, 3), olderTopic(admin, 2)
	doomed := olderTopic(admin, 3)
	underLoad(name, func() {
		var group sync.WaitGroup
		for _, task := range []func(){
			func() { consumeAll("backlog", moved, olderRecords) },
			func() { shrink(admin, compacted, "cleanup.policy", "compact") },
			func() { shrink(admin, expiring, "retention.bytes", "1") },
			func() { move(admin, moved) },
			func() {
				_, err := admin.DeleteTopic(ctx, doomed)
				must(err)
			},
		} {
			group.Go(task)
			time.Sleep(4 * time.Second)
		}
		group.Wait()
	})
}

// rolling prints the index of each broker in turn. The caller restarts it, and then sends a line.
func rolling(name string) {
	admin := kadm.NewClient(newClient(quickRetry))
	defer admin.Close()
	underLoad(name, func() {
		for broker := range *replicas {
			fmt.Println(broker)
			_, err := fmt.Scanln()
			must(err)
			waitFor(func() bool {
				topics, err := admin.ListTopics(ctx)
				isInSync := err == nil
				topics.EachPartition(func(p kadm.PartitionDetail) {
					isInSync = isInSync && len(p.ISR) == len(p.Replicas)
				})
				return isInSync
			})
			time.Sleep(2 * time.Second)
		}
	})
}
