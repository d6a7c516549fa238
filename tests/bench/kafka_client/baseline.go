// The no-op baseline: the least work that a server can do for the workloads in main.go. It keeps
// the producers' bytes in memory, checks nothing, and has one blocking thread per connection. Its
// results therefore show the limit of the client. It has no fetch sessions and no waiting fetches,
// so it cannot run the latency workloads.
package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"sort"
	"sync"
	"syscall"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The positions of the last offset delta in a batch, and of the client ID in a request.
const lastDeltaAt, clientIDAt = 23, 8

// The last versions without tagged fields.
var baselineVersions = map[kmsg.Key]int16{kmsg.Produce: 8, kmsg.Fetch: 11, kmsg.ListOffsets: 5,
	kmsg.Metadata: 8, kmsg.CreateTopics: 4, kmsg.DeleteTopics: 3, kmsg.InitProducerID: 1}

type storedBatch struct {
	end   int64 // the offset after its last record
	bytes []byte
}

// A baseline has one topic at a time.
type baseline struct {
	sync.Mutex
	address    *net.TCPAddr
	memory     []byte // the unused rest of the space for requests
	allMemory  []byte
	partitions [][]storedBatch
}

func (b *baseline) end(partition int32) int64 {
	if batches := b.partitions[partition]; len(batches) > 0 {
		return batches[len(batches)-1].end
	}
	return 0
}

func (b *baseline) produce(request *kmsg.ProduceRequest, response *kmsg.ProduceResponse) {
	topic := kmsg.ProduceResponseTopic{Topic: request.Topics[0].Topic}
	for _, p := range request.Topics[0].Partitions {
		base := b.end(p.Partition)
		binary.BigEndian.PutUint64(p.Records, uint64(base))
		end := base + int64(binary.BigEndian.Uint32(p.Records[lastDeltaAt:])) + 1
		b.partitions[p.Partition] = append(b.partitions[p.Partition], storedBatch{end, p.Records})
		topic.Partitions = append(topic.Partitions, kmsg.ProduceResponseTopicPartition{
			Partition: p.Partition, BaseOffset: base, LogAppendTime: -1})
	}
	response.Topics = append(response.Topics, topic)
}

// fetch encodes the response by hand, so that the batches are not copied.
func (b *baseline) fetch(request *kmsg.FetchRequest) net.Buffers {
	topic, room := request.Topics[0], int(request.MaxBytes)
	// Throttle time, error and session ID are zero.
	head := kbin.AppendString(kbin.AppendArrayLen(make([]byte, 10), 1), topic.Topic)
	parts := net.Buffers{kbin.AppendArrayLen(head, len(topic.Partitions))}
	for _, p := range topic.Partitions {
		batches, end := b.partitions[p.Partition], b.end(p.Partition)
		first := sort.Search(len(batches), func(i int) bool { return batches[i].end > p.FetchOffset })
		at, size := len(parts), 0
		parts = append(parts, nil)
		for _, batch := range batches[first:] {
			if size+len(batch.bytes) > min(room, int(p.PartitionMaxBytes)) {
				break
			}
			parts, size = append(parts, batch.bytes), size+len(batch.bytes)
		}
		room -= size
		head = kbin.AppendInt16(kbin.AppendInt32(nil, p.Partition), 0)
		head = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt64(head, end), end), 0)
		// No aborted transactions and no preferred replica.
		parts[at] = kbin.AppendInt32(kbin.AppendInt32(kbin.AppendInt32(head, -1), -1), int32(size))
	}
	return parts
}

func (b *baseline) describe(request *kmsg.MetadataRequest, response *kmsg.MetadataResponse) {
	response.ControllerID = 0
	response.Brokers = []kmsg.MetadataResponseBroker{
		{Host: b.address.IP.String(), Port: int32(b.address.Port)}}
	for _, asked := range request.Topics {
		topic := kmsg.MetadataResponseTopic{Topic: asked.Topic}
		for i := range b.partitions {
			topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{
				Partition: int32(i), LeaderEpoch: -1, Replicas: []int32{0}, ISR: []int32{0}})
		}
		response.Topics = append(response.Topics, topic)
	}
}

func (b *baseline) respond(request kmsg.Request) net.Buffers {
	b.Lock()
	defer b.Unlock()
	response := request.ResponseKind()
	switch request := request.(type) {
	case *kmsg.ProduceRequest:
		b.produce(request, response.(*kmsg.ProduceResponse))
	case *kmsg.FetchRequest:
		return b.fetch(request)
	case *kmsg.MetadataRequest:
		b.describe(request, response.(*kmsg.MetadataResponse))
	case *kmsg.ApiVersionsRequest:
		keys := &response.(*kmsg.ApiVersionsResponse).ApiKeys
		for key, version := range baselineVersions {
			*keys = append(*keys,
				kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
	case *kmsg.ListOffsetsRequest:
		topic := kmsg.ListOffsetsResponseTopic{Topic: request.Topics[0].Topic}
		for _, p := range request.Topics[0].Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsResponseTopicPartition{
				Partition: p.Partition, LeaderEpoch: -1})
		}
		response.(*kmsg.ListOffsetsResponse).Topics = []kmsg.ListOffsetsResponseTopic{topic}
	case *kmsg.CreateTopicsRequest:
		b.partitions = make([][]storedBatch, request.Topics[0].NumPartitions)
		response.(*kmsg.CreateTopicsResponse).Topics = []kmsg.CreateTopicsResponseTopic{
			{Topic: request.Topics[0].Topic}}
	case *kmsg.DeleteTopicsRequest:
		response.(*kmsg.DeleteTopicsResponse).Topics = []kmsg.DeleteTopicsResponseTopic{
			{Topic: &request.TopicNames[0]}}
		b.memory = b.allMemory
	case *kmsg.InitProducerIDRequest:
		response.(*kmsg.InitProducerIDResponse).ProducerID = 1
	}
	return net.Buffers{response.AppendTo(nil)}
}

// serve ends with the connection.
func (b *baseline) serve(connection *net.TCPConn) {
	defer connection.Close()
	file, err := connection.File()
	must(err)
	defer file.Close()
	must(syscall.SetNonblock(int(file.Fd()), false))
	for prefix := make([]byte, 4); ; {
		if _, err := io.ReadFull(connection, prefix); err != nil {
			return
		}
		size := binary.BigEndian.Uint32(prefix)
		b.Lock()
		frame := b.memory[:size]
		b.memory = b.memory[size:]
		b.Unlock()
		if _, err := io.ReadFull(connection, frame); err != nil {
			return
		}
		request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		if request.Key() != kmsg.ApiVersions.Int16() {
			must(request.ReadFrom(frame[clientIDAt+2+binary.BigEndian.Uint16(frame[clientIDAt:]):]))
		}
		parts := append(net.Buffers{prefix, frame[4:clientIDAt]}, b.respond(request)...)
		size = 0
		for _, part := range parts[1:] {
			size += uint32(len(part))
		}
		binary.BigEndian.PutUint32(prefix, size)
		if _, err := parts.WriteTo(connection); err != nil {
			return
		}
	}
}

// serveBaseline prints its address, and serves until the process is killed.
func serveBaseline() {
	memory, err := syscall.Mmap(-1, 0, 2*maxBytes, syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_PRIVATE|syscall.MAP_ANONYMOUS|syscall.MAP_POPULATE)
	must(err)
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(err)
	b := &baseline{address: listener.Addr().(*net.TCPAddr), memory: memory, allMemory: memory}
	fmt.Fprintln(os.Stdout, b.address)
	for {
		connection, err := listener.AcceptTCP()
		must(err)
		go b.serve(connection)
	}
}
