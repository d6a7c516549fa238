// The light client, which does no work per record and little per request. It encodes each Produce
// request once, writes it to a plain connection again and again, and reads only the headers of the
// batches that it fetches. Any error ends the run, so the leaders must not change.
package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// These versions name topics, and their headers have no tagged fields.
	produceVersion, fetchVersion = 7, 11
	// A full batch has 64 KB, and a request has the batches of four partitions.
	lightValueSize, lightBatchRecords, batchesPerRequest = 1000, 64, 4
)

// A leader is a broker, with the partitions of one topic that it leads.
type leader struct {
	address, topic string
	partitions     []int32
}

func leadersOf(topic string) (leaders []leader) {
	admin := kadm.NewClient(newClient())
	defer admin.Close()
	metadata, err := admin.Metadata(ctx, topic)
	must(err)
	for _, broker := range metadata.Brokers {
		found := leader{address: net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))), topic: topic}
		for _, partition := range metadata.Topics[topic].Partitions.Sorted() {
			must(partition.Err)
			if partition.Leader == broker.NodeID {
				found.partitions = append(found.partitions, partition.Partition)
			}
		}
		if found.partitions != nil {
			leaders = append(leaders, found)
		}
	}
	return leaders
}

type lightConnection struct {
	net.Conn
	reader *bufio.Reader
	body   []byte
}

func (l leader) connect() *lightConnection {
	connection, err := net.Dial("tcp", l.address)
	must(err)
	return &lightConnection{Conn: connection, reader: bufio.NewReader(connection)}
}

func frameOf(request kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("light")).AppendRequest(nil, request, 0)
}

func (c *lightConnection) send(frame []byte) {
	_, err := c.Write(frame)
	must(err)
}

// receive decodes the next response, whose batches are valid until the next call.
func (c *lightConnection) receive(response kmsg.Response) {
	var header [8]byte // the length and the correlation ID
	_, err := io.ReadFull(c.reader, header[:])
	must(err)
	size := int(binary.BigEndian.Uint32(header[:])) - 4
	c.body = slices.Grow(c.body[:0], size)[:size]
	_, err = io.ReadFull(c.reader, c.body)
	must(err)
	must(response.ReadFrom(c.body))
}

// produceFrames returns requests that together have the batch once for each partition.
func (l leader) produceFrames(batch []byte, perRequest int) (frames [][]byte) {
	for partitions := range slices.Chunk(l.partitions, perRequest) {
		topic := kmsg.ProduceRequestTopic{Topic: l.topic}
		for _, partition := range partitions {
			topic.Partitions = append(topic.Partitions,
				kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batch})
		}
		frames = append(frames, frameOf(&kmsg.ProduceRequest{Version: produceVersion, Acks: -1,
			TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{topic}}))
	}
	return frames
}

// produce keeps `window` requests in flight, and counts the acknowledged batches.
func (l leader) produce(frames [][]byte, window int, isOver func() bool, batches *atomic.Int64) {
	connection := l.connect()
	defer connection.Close()
	response := kmsg.ProduceResponse{Version: produceVersion}
	for sent, received := 0, 0; ; received++ {
		for ; sent-received < window && !isOver(); sent++ {
			connection.send(frames[sent%len(frames)])
		}
		if received == sent {
			return
		}
		connection.receive(&response)
		for _, partition := range response.Topics[0].Partitions {
			must(kerr.ErrorForCode(partition.ErrorCode))
			batches.Add(1)
		}
	}
}

// follow consumes in a fetch session until isOver(), and passes the number of records in each
// response to onRecords(). It skips the first record of each partition, which createTopic() wrote.
func (l leader) follow(isOver func() bool, onRecords func(count int64)) {
	connection := l.connect()
	defer connection.Close()
	request := kmsg.NewFetchRequest()
	request.Version, request.MaxWaitMillis, request.MinBytes, request.MaxBytes = fetchVersion, 100, 1, 50<<20
	offsets, changed := map[int32]int64{}, l.partitions
	for _, partition := range l.partitions {
		offsets[partition] = 1
	}
	for request.SessionEpoch = 0; !isOver(); request.SessionEpoch++ {
		topic := kmsg.FetchRequestTopic{Topic: l.topic}
		for _, number := range changed {
			partition := kmsg.NewFetchRequestTopicPartition()
			partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = number, offsets[number], 1<<20
			topic.Partitions = append(topic.Partitions, partition)
		}
		request.Topics = []kmsg.FetchRequestTopic{topic}
		connection.send(frameOf(&request))
		response := kmsg.FetchResponse{Version: fetchVersion}
		connection.receive(&response)
		must(kerr.ErrorForCode(response.ErrorCode))
		if response.SessionID == 0 {
			must(fmt.Errorf("%s has not opened a fetch session", l.address))
		}
		request.SessionID, changed = response.SessionID, nil
		for _, topic := range response.Topics {
			for _, partition := range topic.Partitions {
				must(kerr.ErrorForCode(partition.ErrorCode))
				offset := offsets[partition.Partition]
				if next := offsetAfter(partition.RecordBatches, offset); next > offset {
					offsets[partition.Partition], changed = next, append(changed, partition.Partition)
					onRecords(next - offset)
				}
			}
		}
	}
}

// A lightLoad has the given number of producers and of consumers on each leader.
type lightLoad struct {
	partitions, producers, consumers int
	batchRecords, perRequest, window int
	readsBacklog                     bool // afterward, one consumer on each leader reads all records
}

// run measures until every consumer has all acknowledged records.
func (load lightLoad) run(name string) {
	topic, drop := newTopic(load.partitions)
	defer drop()
	leaders, batch := leadersOf(topic), encodeBatch(newValues(lightValueSize, 4096), load.batchRecords)
	var producers, consumers sync.WaitGroup
	var batches, consumed atomic.Int64
	var isMeasured atomic.Bool
	progress := make(chan struct{}, 1)
	onRecords := func(count int64) {
		consumed.Add(count)
		select {
		case progress <- struct{}{}:
		default:
		}
	}
	for _, leader := range slices.Repeat(leaders, load.consumers) {
		consumers.Go(func() { leader.follow(isMeasured.Load, onRecords) })
	}
	measure(name, func(isOver func() bool) int {
		isDone := func() bool { return isOver() || int(batches.Load())*len(batch)**replicas >= maxBytes }
		for _, leader := range slices.Repeat(leaders, load.producers) {
			frames := leader.produceFrames(batch, load.perRequest)
			producers.Go(func() { leader.produce(frames, load.window, isDone, &batches) })
		}
		producers.Wait()
		count := int(batches.Load()) * load.batchRecords
		for int(consumed.Load()) < count*load.consumers {
			<-progress
		}
		return count
	})
	isMeasured.Store(true)
	consumers.Wait()
	if load.readsBacklog {
		readBacklog(name+"_backlog", leaders, batches.Load()*int64(load.batchRecords))
	}
}

func readBacklog(name string, leaders []leader, count int64) {
	measure(name, func(func() bool) int {
		var consumers sync.WaitGroup
		var consumed atomic.Int64
		for _, leader := range leaders {
			consumers.Go(func() {
				leader.follow(func() bool { return consumed.Load() >= count },
					func(count int64) { consumed.Add(count) })
			})
		}
		consumers.Wait()
		return int(count)
	})
}

// lightBatches has batches of 16 KB, which is the Java client's default.
func lightBatches(partitions int) lightLoad {
	return lightLoad{partitions: partitions, producers: 1, batchRecords: 16,
		perRequest: batchesPerRequest, window: inFlight, readsBacklog: true}
}

var (
	lightProduce = lightLoad{partitions: 16, producers: 1, batchRecords: lightBatchRecords,
		perRequest: batchesPerRequest, window: inFlight}
	lightKeyed = lightLoad{partitions: 100, producers: 1, batchRecords: 2, perRequest: 50, window: inFlight}
	lightBulk  = lightLoad{partitions: 16, producers: 1, batchRecords: 500, perRequest: 2, window: inFlight}
	lightTail  = lightLoad{partitions: 16, producers: 1, consumers: 4, batchRecords: 16,
		perRequest: batchesPerRequest, window: inFlight}
	lightSingle = lightLoad{partitions: 4, producers: 16, batchRecords: 1, perRequest: 1, window: 1}
)
