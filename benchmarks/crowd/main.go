// Plays the thousands of TLS clients of the crowd benchmark. benchmarks/README.md describes what a client does.
//
// Usage: crowd CERTIFICATE.pem HOST:PORT...
//
// Each line of standard input is a command in JSON, and is answered with a report when it has completed.
package main

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"log"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

type command struct {
	Do string
	// For "add": the paths that each new client watches.
	Watches [][]string
	// For "stopped" and "serving": the index of an address.
	Member int
	// For "add" and "recover".
	DeadlineMs int
}

// What the clients have experienced since the last "reset".
type report struct {
	// Lost connections to members that were not stopped on purpose.
	Disconnections  int   `json:"disconnections"`
	ExpiredSessions int   `json:"expiredSessions"`
	LongestPauseMs  int64 `json:"longestPauseMs"`
	// The longest time by which this process woke a client too late.
	LongestDelayMs int64   `json:"longestDelayMs"`
	CPUPercent     float64 `json:"cpuPercent"`
	// The clients for which the command still waited at its deadline.
	Pending int `json:"pending"`
}

type crowd struct {
	addresses []string
	config    *tls.Config
	clients   []*client

	// Guards the fields below, and the progress of each client.
	sync.Mutex
	report    report
	isStopped map[int]bool
	start     time.Time
	startCPU  time.Duration
}

func main() {
	certificate, err := tls.LoadX509KeyPair(os.Args[1], os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	crowd := &crowd{addresses: os.Args[2:], isStopped: map[int]bool{}, start: time.Now()}
	crowd.config = &tls.Config{
		Certificates: []tls.Certificate{certificate},
		// Verifying the server would cost only this process.
		InsecureSkipVerify: true,
		// The key exchange of Java's clients.
		CurvePreferences: []tls.CurveID{tls.X25519},
	}
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var next command
		if err := input.Decode(&next); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if err := output.Encode(crowd.summarize(crowd.run(next))); err != nil {
			log.Fatal(err)
		}
	}
}

// Returns the number of clients that are pending.
func (c *crowd) run(next command) int {
	now := time.Now()
	deadline := now.Add(time.Duration(next.DeadlineMs) * time.Millisecond)
	switch next.Do {
	case "add":
		for _, paths := range next.Watches {
			added := newClient(c, len(c.clients), paths)
			c.clients = append(c.clients, added)
			go added.run()
		}
		return c.await(deadline, func(one *client) bool { return one.isConnected })
	case "recover":
		return c.await(deadline, func(one *client) bool { return one.isConnected && one.written.After(now) })
	case "stopped", "serving":
		c.update(func() { c.isStopped[next.Member] = next.Do == "stopped" })
	case "reset":
		c.update(func() { c.report, c.start, c.startCPU = report{}, now, cpuTime() })
	default:
		log.Fatalf("unknown command %q", next.Do)
	}
	return 0
}

func (c *crowd) await(deadline time.Time, isDone func(*client) bool) int {
	for {
		time.Sleep(100 * time.Millisecond)
		var pending []*client
		c.update(func() { pending = slices.DeleteFunc(slices.Clone(c.clients), isDone) })
		if len(pending) == 0 || time.Now().After(deadline) {
			return len(pending)
		}
	}
}

func (c *crowd) summarize(pending int) report {
	c.Lock()
	defer c.Unlock()
	for _, one := range c.clients {
		c.addPause(one.waitingSince)
	}
	c.report.Pending = pending
	c.report.CPUPercent = 100 * (cpuTime() - c.startCPU).Seconds() / time.Since(c.start).Seconds()
	return c.report
}

func (c *crowd) update(change func()) {
	c.Lock()
	defer c.Unlock()
	change()
}

// Counts a wait for a write that has lasted until now, without the part before the last "reset".
func (c *crowd) addPause(since time.Time) {
	if !since.IsZero() {
		c.report.LongestPauseMs = max(c.report.LongestPauseMs, min(time.Since(since), time.Since(c.start)).Milliseconds())
	}
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		log.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
