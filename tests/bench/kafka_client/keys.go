// The workloads of rows_keys.py. Record i has the key i modulo -key-count, so a key's records lie
// far apart, in different batches.
package main

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	keyCount     = flag.Int("key-count", 1000000, "distinct keys")
	keyedRecords = flag.Int("keyed-records", 10000000, "records with these keys")
	keyServer    = flag.String("key-server", "", "the address of NATS or of the HTTP gateway")
)

const keyedValueSize = 100

func keyOf(i int) []byte {
	return strconv.AppendInt(append(make([]byte, 0, 16), "key-"...), int64(i%*keyCount), 10)
}

func keyFill(codec kgo.CompressionCodec) {
	createTopic("keyed", 16)
	values := newValues(keyedValueSize, 4096)
	producer := newClient(kgo.DefaultProduceTopic("keyed"), kgo.ProducerBatchCompression(codec),
		kgo.ProducerLinger(5*time.Millisecond), kgo.MaxBufferedRecords(50000))
	defer producer.Close()
	measure("fill", func(func() bool) int {
		for i := range *keyedRecords {
			producer.Produce(ctx, &kgo.Record{Key: keyOf(i), Value: values[i%len(values)]},
				func(_ *kgo.Record, err error) { must(err) })
		}
		must(producer.Flush(ctx))
		return *keyedRecords
	})
}

// timeKeys stores the median time of a lookup of a random key.
func timeKeys(name string, lookUp func(key []byte) (isRight bool)) {
	var times []time.Duration
	for begin := time.Now(); time.Since(begin).Seconds() < *seconds; {
		key, start := keyOf(rand.Int()), time.Now()
		if !lookUp(key) {
			must(fmt.Errorf("%s: wrong result for %s", name, key))
		}
		times = append(times, time.Since(start))
	}
	slices.Sort(times)
	results[name] = float64(times[len(times)/2].Nanoseconds())
}

// readKeyFile returns the file's length. The os package would add calls of its own.
func readKeyFile(key []byte, name string, buffer []byte) (length int) {
	fd, err := syscall.Open(fmt.Sprintf("%s/topics/keyed/keys/%s/%s", *mount, key, name), 0, 0)
	must(err)
	defer syscall.Close(fd)
	for {
		count, err := syscall.Read(fd, buffer)
		if err == syscall.EINTR {
			continue
		}
		must(err)
		if count == 0 {
			return length
		}
		length += count
	}
}

func keyRead(string) {
	buffer := make([]byte, 65536)
	for name, count := range map[string]int{"all": *keyedRecords / *keyCount, "value": 1} {
		timeKeys(name, func(key []byte) bool {
			return readKeyFile(key, name, buffer) == count*(keyedValueSize+1)
		})
	}
	connection := leader{address: *keyServer}.connect()
	timeKeys("latest", func(key []byte) bool {
		connection.send(fmt.Appendf(nil, "GET /api/v1/topics/keyed/keys/%s/value HTTP/1.1\r\nHost: %s\r\n\r\n",
			key, *keyServer))
		response, err := http.ReadResponse(connection.reader, nil)
		must(err)
		body, err := io.ReadAll(response.Body)
		must(err)
		return response.StatusCode == http.StatusOK && bytes.Contains(body, key)
	})
}

// keyFollow keeps a blocked read of each key until its standard input ends.
func keyFollow(string) {
	debug.SetMaxThreads(*keyCount + 1000)
	for i := range *keyCount {
		go readKeyFile(keyOf(i), "all@latest", make([]byte, 4096))
	}
	_, err := io.ReadAll(os.Stdin)
	must(err)
}

type natsConnection struct{ *bufio.ReadWriter }

func (c natsConnection) request(subject string, body []byte) []byte {
	fmt.Fprintf(c, "PUB %s reply %d\r\n%s\r\n", subject, len(body), body)
	for {
		must(c.Flush())
		line, err := c.ReadString('\n')
		must(err)
		switch words := strings.Fields(line); words[0] {
		case "PING":
			fmt.Fprint(c, "PONG\r\n")
		case "-ERR":
			must(fmt.Errorf("NATS: %s", line))
		case "MSG", "HMSG":
			size, err := strconv.Atoi(words[len(words)-1])
			must(err)
			reply := make([]byte, size+2)
			_, err = io.ReadFull(c, reply)
			must(err)
			return reply
		}
	}
}

func connectNats() natsConnection {
	connection, err := net.Dial("tcp", *keyServer)
	must(err)
	c := natsConnection{bufio.NewReadWriter(bufio.NewReader(connection), bufio.NewWriterSize(connection, 65536))}
	fmt.Fprint(c, "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\nSUB reply 1\r\n")
	return c
}

// natsFill uses a stream on disk, with a subject for each key. Every thousandth record is
// acknowledged, and its sequence number shows that none before it was dropped.
func natsFill(string) {
	c, values := connectNats(), newValues(keyedValueSize, 4096)
	c.request("$JS.API.STREAM.CREATE.keyed",
		[]byte(`{"name":"keyed","subjects":["k.*"],"storage":"file","allow_direct":true}`))
	for i := 1; i <= *keyedRecords; i++ {
		subject, value := "k."+string(keyOf(i)), values[i%len(values)]
		if i%1000 != 0 {
			fmt.Fprintf(c, "PUB %s %d\r\n%s\r\n", subject, len(value), value)
		} else if reply := c.request(subject, value); !bytes.Contains(reply, fmt.Appendf(nil, `"seq":%d}`, i)) {
			must(fmt.Errorf("NATS has answered record %d with %s", i, reply))
		}
	}
}

func natsRead(string) {
	c := connectNats()
	timeKeys("latest", func(key []byte) bool {
		return bytes.Contains(c.request("$JS.API.DIRECT.GET.keyed.k."+string(key), nil), key)
	})
}
