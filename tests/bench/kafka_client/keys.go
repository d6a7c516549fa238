// The workloads of rows_keys.py. Record i has the key i modulo -key-count, so a key's records lie
// far apart, in different batches. A site has a thousand keys, which share a prefix.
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

const (
	keyedValueSize = 100
	siteKeys       = 1000
)

func keyOf(i int) []byte {
	i %= *keyCount
	key := strconv.AppendInt(append(make([]byte, 0, 24), "site"...), int64(i/siteKeys), 10)
	return strconv.AppendInt(append(key, ".dev"...), int64(i%siteKeys), 10)
}

func siteOf(key []byte) []byte {
	return key[:bytes.IndexByte(key, '.')+1]
}

// timeListings stores the rates of listing all keys and of reading the values of one site.
func timeListings(listAll func() int, readSite func(prefix []byte) int) {
	start := time.Now()
	if count := listAll(); count != *keyCount {
		must(fmt.Errorf("the listing has %d keys", count))
	}
	results["list"] = float64(*keyCount) / time.Since(start).Seconds()
	timeKeys("prefix", func(key []byte) bool { return readSite(siteOf(key)) == siteKeys })
	results["prefix_rate"] = siteKeys * 1e9 / results["prefix"]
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
	var lines bytes.Buffer
	timeListings(listKeyDirectory, func(prefix []byte) int {
		file, err := os.Open(fmt.Sprintf("%s/topics/keyed/keys/%%%s%%/values.json", *mount, prefix))
		must(err)
		defer file.Close()
		lines.Reset()
		_, err = lines.ReadFrom(file)
		must(err)
		return bytes.Count(lines.Bytes(), []byte("\n"))
	})
}

func listKeyDirectory() (count int) {
	dir, err := os.Open(*mount + "/topics/keyed/keys")
	must(err)
	defer dir.Close()
	for {
		names, err := dir.Readdirnames(4096)
		if err == io.EOF {
			return count
		}
		must(err)
		count += len(names)
	}
}

// keyAbsent looks up keys that sort among the existing ones.
func keyAbsent(string) {
	timeKeys("absent", func(key []byte) bool {
		return syscall.Access(fmt.Sprintf("%s/topics/keyed/keys/%sx/value", *mount, key), 0) == syscall.ENOENT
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

// next returns the next message, and its subject for a reply, if it has one.
func (c natsConnection) next() (message []byte, replyTo string) {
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
			message = make([]byte, size+2)
			_, err = io.ReadFull(c, message)
			must(err)
			if strings.HasPrefix(words[3], "$JS.") {
				replyTo = words[3]
			}
			return message, replyTo
		}
	}
}

func (c natsConnection) request(subject string, body []byte) []byte {
	fmt.Fprintf(c, "PUB %s reply %d\r\n%s\r\n", subject, len(body), body)
	reply, _ := c.next()
	return reply
}

// latestValues counts the matching keys with the consumer that the NATS client uses for ListKeys and
// Watch. The subject for acknowledging a message ends with the number of those that follow it.
func (c natsConnection) latestValues(filter string, headersOnly bool) (count int) {
	name := fmt.Sprint("c", rand.Int())
	config := fmt.Sprintf(`{"stream_name":"KV_keyed","config":{"name":%q,"deliver_subject":"reply",`+
		`"deliver_policy":"last_per_subject","filter_subject":"$KV.keyed.%s","headers_only":%t,`+
		`"ack_policy":"none","max_deliver":1,"flow_control":true,"idle_heartbeat":5000000000,`+
		`"num_replicas":1,"mem_storage":true}}`, name, filter, headersOnly)
	fmt.Fprintf(c, "PUB $JS.API.CONSUMER.CREATE.KV_keyed.%s reply %d\r\n%s\r\n", name, len(config), config)
	for {
		message, replyTo := c.next()
		switch {
		case strings.HasPrefix(replyTo, "$JS.FC."):
			fmt.Fprintf(c, "PUB %s 0\r\n\r\n", replyTo)
		case replyTo != "":
			count++
			if strings.HasSuffix(replyTo, ".0") {
				fmt.Fprintf(c, "PUB $JS.API.CONSUMER.DELETE.KV_keyed.%s unheard 0\r\n\r\n", name)
				return count
			}
		case bytes.Contains(message, []byte(`"error"`)):
			must(fmt.Errorf("NATS: %s", message))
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

// natsFill creates a key-value bucket on disk that keeps each key's history. Every thousandth record
// is acknowledged, and its sequence number shows that none before it was dropped.
func natsFill(string) {
	c, values := connectNats(), newValues(keyedValueSize, 4096)
	c.request("$JS.API.STREAM.CREATE.KV_keyed",
		[]byte(`{"name":"KV_keyed","subjects":["$KV.keyed.>"],"storage":"file","allow_direct":true,`+
			`"max_msgs_per_subject":64,"discard":"new","allow_rollup_hdrs":true,"deny_delete":true}`))
	for i := 1; i <= *keyedRecords; i++ {
		subject, value := "$KV.keyed."+string(keyOf(i)), values[i%len(values)]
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
		return bytes.Contains(c.request("$JS.API.DIRECT.GET.KV_keyed.$KV.keyed."+string(key), nil), key)
	})
	timeListings(func() int { return c.latestValues(">", true) },
		func(prefix []byte) int { return c.latestValues(string(prefix)+"*", false) })
}
