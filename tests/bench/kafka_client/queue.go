// Workers that drain a queue of 100-byte jobs: through a mount or HTTP, from beanstalkd, or as a
// share group. Each call acknowledges the previous call's jobs and receives the next ones.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var httpAddress = flag.String("http", "", "drain the queue of -mount through this HTTP gateway")

var job = bytes.Repeat([]byte("x"), 99)

// A worker's next() returns the number of jobs that it has received.
type worker struct {
	next  func() int
	close func()
}

// A queue is filled with jobs, and returns a function that starts a worker and one that deletes it.
type queue func(jobs, perCall int) (start func() worker, drop func())

func mountQueue(jobs, perCall int) (func() worker, func()) {
	name := fmt.Sprintf("bench-%d", rand.Int63())
	topic, group := filepath.Join(*mount, "topics", name), filepath.Join(*mount, "groups", name)
	must(os.Mkdir(topic, 0o755))
	must(os.Mkdir(group, 0o755))
	must(os.WriteFile(group+"/config", fmt.Appendf(nil, "mode=queue\ncommit=next-read\nmax.poll.records=%d\n", perCall), 0))
	lines := bytes.Repeat(append(job, '\n'), 1000)
	for range jobs / 1000 {
		partition, err := os.OpenFile(topic+"/0", os.O_WRONLY|os.O_APPEND, 0)
		must(err)
		_, err = partition.Write(lines)
		must(err)
		must(partition.Close())
	}
	return func() worker {
			if *httpAddress != "" {
				return httpWorker(name, perCall)
			}
			// Go's own files would use epoll, and a shell or a C program does not.
			fd, err := syscall.Open(group+"/topics/"+name, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
			must(err)
			buffer := make([]byte, 4096+perCall*(len(job)+1))
			return worker{func() int {
				length, err := syscall.Read(fd, buffer)
				if err != syscall.EINTR {
					must(err)
				}
				return max(length, 0) / (len(job) + 1)
			}, func() { must(syscall.Close(fd)) }}
		}, func() {
			must(syscall.Rmdir(topic))
		}
}

// httpWorker sends `ack` and `receive` together, as the worker of beanstalkdQueue does with its two
// commands. Both use a plain connection, so that the client's cost is similar.
func httpWorker(name string, perCall int) worker {
	connection, err := net.Dial("tcp", *httpAddress)
	must(err)
	reader := bufio.NewReader(connection)
	post := func(action string, body []byte) []byte {
		return fmt.Appendf(nil, "POST /api/v1/consumer-groups/%s/%s HTTP/1.1\r\nHost: localhost\r\n"+
			"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", name, action, len(body), body)
	}
	response := func() []byte {
		answer, err := http.ReadResponse(reader, nil)
		must(err)
		body, err := io.ReadAll(answer.Body)
		must(err)
		if answer.StatusCode >= 300 {
			must(fmt.Errorf("%s: %s", answer.Status, body))
		}
		return body
	}
	receive := post("receive", fmt.Appendf(nil, `{"topic":"%s","max_messages":%d}`, name, perCall))
	var ack []byte
	return worker{func() int {
		_, err := connection.Write(append(ack, receive...))
		must(err)
		if ack != nil {
			response()
		}
		var received struct {
			Messages []struct {
				Topic     string `json:"topic"`
				Partition int    `json:"partition"`
				Offset    int64  `json:"offset"`
				Lease     string `json:"lease"`
			}
		}
		must(json.Unmarshal(response(), &received))
		body, err := json.Marshal(map[string]any{"acks": received.Messages})
		must(err)
		ack = post("ack", body)
		return len(received.Messages)
	}, func() { connection.Close() }}
}

// beanstalkdQueue sends `delete` and `reserve` together, so a job takes one round trip.
func beanstalkdQueue(jobs, _ int) (func() worker, func()) {
	tube := fmt.Sprintf("bench-%d", rand.Int63())
	connect := func(command string) (net.Conn, func() string) {
		connection, err := net.Dial("tcp", *beanstalkd)
		must(err)
		reader := bufio.NewReader(connection)
		fmt.Fprintf(connection, "%s %s\r\n", command, tube)
		line := func() string {
			text, err := reader.ReadString('\n')
			must(err)
			return text
		}
		line()
		return connection, line
	}
	producer, response := connect("use")
	puts := bytes.Repeat(fmt.Appendf(nil, "put 0 0 60 %d\r\n%s\r\n", len(job), job), 100)
	for range jobs / 100 {
		_, err := producer.Write(puts)
		must(err)
		for range 100 {
			response()
		}
	}
	return func() worker {
		connection, line := connect("watch")
		previous := ""
		return worker{func() int {
			_, err := connection.Write([]byte(previous + "reserve\r\n"))
			must(err)
			if previous != "" && line() != "DELETED\r\n" {
				must(fmt.Errorf("beanstalkd has not deleted a job"))
			}
			previous = "delete " + strings.Fields(line())[1] + "\r\n"
			line()
			return 1
		}, func() { connection.Close() }}
	}, func() { producer.Close() }
}

func shareQueue(jobs, perCall int) (func() worker, func()) {
	topic, drop := newTopic(1)
	// Kafka leases whole batches unless the consumer is strict, and always sends whole batches.
	producer := newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchMaxBytes(16384),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer producer.Close()
	for range jobs {
		producer.Produce(ctx, &kgo.Record{Value: job}, func(_ *kgo.Record, err error) { must(err) })
	}
	must(producer.Flush(ctx))
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")}}}}
	response, err := request.RequestWith(ctx, producer)
	must(err)
	must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
	return func() worker {
		client := newClient(kgo.ConsumeTopics(topic), kgo.ShareGroup(topic),
			kgo.ShareMaxRecords(int32(perCall)), kgo.ShareMaxRecordsStrict())
		return worker{func() int {
			fetches := client.PollFetches(ctx)
			must(fetches.Err())
			return fetches.NumRecords()
		}, client.Close}
	}, drop
}

// drain measures from the time at which every worker has had a job. It stops before the queue is
// empty, so that no worker blocks.
func drain(name string, jobs, workers, perCall int) {
	var fill queue = shareQueue
	if *mount != "" {
		fill = mountQueue
	} else if *beanstalkd != "" {
		fill = beanstalkdQueue
	}
	start, drop := fill(jobs, perCall)
	defer drop()
	all := make([]worker, workers)
	each := func(do func(w *worker)) {
		var group sync.WaitGroup
		for i := range all {
			group.Go(func() { do(&all[i]) })
		}
		group.Wait()
	}
	each(func(w *worker) {
		for *w = start(); w.next() == 0; {
		}
	})
	measure(name, func(isOver func() bool) int {
		var count atomic.Int64
		each(func(w *worker) {
			for !isOver() && count.Load() < int64(jobs*9/10) {
				count.Add(int64(w.next()))
			}
		})
		return int(count.Load())
	})
	each(func(w *worker) { w.close() })
}

var queueWorkloads = map[string]func(name string){
	"queue16":  func(name string) { drain(name, 100000, 16, 1) },
	"queue100": func(name string) { drain(name, 1000000, 1, 100) },
}
