// Measures the time, the CPU time and the network traffic of a workload.
package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// processCPU returns the CPU time of a process in nanoseconds. The ticks of 10 ms in /proc are too
// coarse, so it reads the clock that clock_getcpuclockid(3) would return.
func processCPU(pid int) float64 {
	var now syscall.Timespec
	_, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(^pid<<3|2),
		uintptr(unsafe.Pointer(&now)), 0)
	if errno != 0 {
		must(errno)
	}
	return float64(now.Nano())
}

// readNumberAfter returns the first number after a label in a file.
func readNumberAfter(path, label string) (float64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), label)
	return strconv.ParseFloat(strings.Fields(rest)[0], 64)
}

func numberAfter(path, label string) float64 {
	number, err := readNumberAfter(path, label)
	must(err)
	return number
}

// serverCPU returns the CPU time of the server's processes in nanoseconds, and the part of it that
// a JVM has spent on JIT compilation.
func serverCPU() (all, compiler float64) {
	for _, name := range strings.FieldsFunc(*pids, func(c rune) bool { return c == ',' }) {
		pid, err := strconv.Atoi(name)
		must(err)
		threads, _ := filepath.Glob("/proc/" + name + "/task/*")
		for _, thread := range threads {
			if title, _ := os.ReadFile(thread + "/comm"); strings.Contains(string(title), "Compiler") {
				compiler += numberAfter(thread+"/schedstat", "")
			}
		}
		all += processCPU(pid)
	}
	return all, compiler
}

// kernelCPU returns the CPU time of each kernel thread in nanoseconds, once all files are synced.
func kernelCPU() map[string]float64 {
	syscall.Sync()
	children, err := os.ReadFile("/proc/2/task/2/children")
	must(err)
	times := map[string]float64{}
	for _, pid := range strings.Fields(string(children)) {
		times[pid], _ = readNumberAfter("/proc/"+pid+"/schedstat", "")
	}
	return times
}

// measureWriteback returns a function that adds the kernel's CPU time since now to the results, and
// stores the bytes written to disks. Both are per record, and for the whole machine.
func measureWriteback(name string) func(count float64) {
	before, written := kernelCPU(), numberAfter("/proc/vmstat", "pgpgout")
	return func(count float64) {
		results[name+"_total_cpu"] = results[name+"_warm_cpu"]
		for pid, after := range kernelCPU() {
			results[name+"_total_cpu"] += max(after-before[pid], 0) / count
		}
		results[name+"_disk"] = (numberAfter("/proc/vmstat", "pgpgout") - written) * 1024 / count
	}
}

// stolenSeconds returns the CPU time that the host has withheld from this virtual machine.
func stolenSeconds() float64 {
	text, err := os.ReadFile("/proc/stat")
	must(err)
	ticks, err := strconv.ParseFloat(strings.Fields(string(text))[8], 64)
	must(err)
	return ticks / 100
}

func loopbackBytes() float64 {
	return numberAfter("/proc/net/dev", " lo:")
}

// measure runs work, which returns a count of records. It stores the rate, the CPU time per record
// of the server and of the client, and the bytes on the network.
func measure(name string, work func(isOver func() bool) int) {
	var count float64
	if *writeback {
		finish := measureWriteback(name)
		defer func() { finish(count) }()
	}
	server, compiler := serverCPU()
	network, client, start := loopbackBytes(), processCPU(0), time.Now()
	count = float64(work(func() bool { return time.Since(start).Seconds() >= *seconds }))
	results[name] = count / time.Since(start).Seconds()
	results[name+"_client_cpu"] = (processCPU(0) - client) / count
	results[name+"_network"] = loopbackBytes() - network
	serverAfter, compilerAfter := serverCPU()
	results[name+"_cpu"] = (serverAfter - server) / count
	results[name+"_warm_cpu"] = (serverAfter - server - (compilerAfter - compiler)) / count
}
