// The workload of rows_crowd.py.
package main

import (
	"context"
	"math/rand"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	crowdSize   = 4000
	crowdRounds = 3
	crowdPause  = 2 * time.Second
)

// crowd connects many producers, each of which then sends a record every two seconds. It fails if
// the server does not serve all of them.
func crowd(name string) {
	topic, drop := newTopic(12)
	defer drop()
	limited, cancel := context.WithTimeout(ctx, 40*time.Second)
	defer cancel()
	value, producers := newValues(100, 1)[0], make([]*kgo.Client, crowdSize)
	send := func(i int) time.Duration {
		start, record := time.Now(), &kgo.Record{Key: []byte(strconv.Itoa(i)), Value: value}
		must(producers[i].ProduceSync(limited, record).FirstErr())
		return time.Since(start)
	}
	var group sync.WaitGroup
	var next atomic.Int64
	start := time.Now()
	for range 32 {
		group.Go(func() {
			for i := int(next.Add(1) - 1); i < crowdSize; i = int(next.Add(1) - 1) {
				producers[i] = newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
					kgo.ConnIdleTimeout(5*time.Minute),
					kgo.ProducerBatchCompression(kgo.NoCompression()))
				send(i)
			}
		})
	}
	group.Wait()
	results[name+"_connect"] = float64(time.Since(start))
	times := make([]time.Duration, crowdSize*crowdRounds)
	before, _ := serverCPU()
	for i := range producers {
		group.Go(func() {
			pause := time.Duration(rand.Int63n(int64(crowdPause)))
			for round := range crowdRounds {
				time.Sleep(pause)
				times[i*crowdRounds+round], pause = send(i), crowdPause
			}
		})
	}
	group.Wait()
	after, _ := serverCPU()
	slices.Sort(times)
	results[name+"_served"] = float64(len(producers))
	results[name+"_p99"] = float64(times[len(times)*99/100])
	results[name+"_cpu"] = (after - before) / float64(len(times))
}
