// Appends its first argument as a job. See docs/guides/languages.md.
package main

import (
	"encoding/json"
	"log"
	"os"
)

func main() {
	line, err := json.Marshal(map[string]string{"value": os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	topic, err := os.OpenFile("mnt/topics/jobs/all.json", os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := topic.Write(append(line, '\n')); err != nil {
		log.Fatal(err)
	}
	if err := topic.Close(); err != nil {
		log.Fatal(err)
	}
}
