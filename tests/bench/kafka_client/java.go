// Measures the loads of Production.java, which uses the Java client with its defaults.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

var (
	javaCommand = flag.String("java", "", "CLASSPATH,SOURCE,CLIENT_PROPERTIES for the workload java")
	warmUp      = flag.Float64("warm-up", 0, "seconds of each of its loads that are not measured")
)

func java(string) {
	const partitions = 50
	topic, drop := newTopic(partitions)
	defer drop()
	paths := strings.Split(*javaCommand, ",")
	command := exec.Command("java", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
		"-cp", paths[0], paths[1], paths[2], *brokers, topic)
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	must(err)
	output, err := command.StdoutPipe()
	must(err)
	must(command.Start())
	lines := bufio.NewReader(output)
	run := func(load string, seconds float64) (count int) {
		_, err := fmt.Fprintln(input, load, seconds)
		must(err)
		_, err = fmt.Fscanln(lines, &count)
		must(err)
		return count
	}
	loads := []string{"plain", "lz4", "keyed"}
	for _, load := range loads {
		run(load, *warmUp)
	}
	for _, load := range loads {
		measure("java_"+load, func(func() bool) int { return run(load, *seconds) })
	}
	must(input.Close())
	must(command.Wait())
}
