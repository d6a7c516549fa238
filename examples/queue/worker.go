// Processes the jobs of a queue. See docs/guides/languages.md.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"
)

const queue = "mnt/groups/workers"

type Job struct {
	Topic     string `json:"topic"`
	Partition int    `json:"partition"`
	Offset    int64  `json:"offset"`
	Lease     string `json:"lease"`
	Value     string `json:"value"`
	Binary    []byte `json:"value_base64"`
}

func work(job Job) {
	value := job.Value
	if job.Binary != nil {
		value = string(job.Binary)
	}
	fmt.Println("done", value) // Your job goes here.
}

func poll() error {
	lines, err := os.ReadFile(queue + "/topics/jobs@take=1,wait=1s")
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(lines))
	for decoder.More() {
		var job Job
		if err := decoder.Decode(&job); err != nil {
			return err
		}
		work(job)
		ack := fmt.Sprintf("accept %s %d %d lease=%s\n",
			job.Topic, job.Partition, job.Offset, job.Lease)
		if err := os.WriteFile(queue+"/ack", []byte(ack), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	for ctx.Err() == nil {
		if err := poll(); err != nil {
			// No broker is running, or the lease has expired.
			log.Print(err)
			time.Sleep(500 * time.Millisecond)
		}
	}
}
