// Command etcdload is the counterpart of zkload.c for etcd. It runs a closed-loop load with the official gRPC client,
// and prints the results as JSON. It exits with status 1 if a request fails.
//
// Reads are serializable: like ZooKeeper's reads, they are answered by the connected server without a quorum.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// The unit of CPU times in /proc/PID/stat.
	clockTick    = 10 * time.Millisecond
	setupTimeout = time.Minute
)

var (
	hosts       = flag.String("h", "127.0.0.1:2379", "comma-separated servers; connections are spread evenly over them")
	pids        = flag.String("p", "", "comma-separated process IDs of the servers, whose CPU time is measured")
	connections = flag.Int("c", 10, "number of connections")
	window      = flag.Int("w", 1, "requests in flight per connection")
	warmUp      = flag.Duration("u", time.Second, "duration of the warm-up")
	duration    = flag.Duration("t", 5*time.Second, "duration of the measurement")
	readPercent = flag.Int("r", 100, "percentage of reads")
	valueBytes  = flag.Int("s", 1024, "size of each value in bytes")
	keyCount    = flag.Int("k", 1000, "number of keys")
)

func check(err error) {
	if err != nil {
		log.Fatal("etcdload: ", err)
	}
}

// cpuTime returns the total user and system time of the processes.
func cpuTime(pids ...string) (total time.Duration) {
	for _, pid := range pids {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		check(err)
		// Skip the process name in parentheses, which may contain spaces. State is field 3, utime 14 and stime 15.
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		for _, field := range fields[11:13] {
			ticks, err := strconv.Atoi(field)
			check(err)
			total += time.Duration(ticks) * clockTick
		}
	}
	return total
}

// connect opens the connections and waits until each has answered a linearizable read.
func connect(ctx context.Context) []*clientv3.Client {
	endpoints := strings.Split(*hosts, ",")
	clients := make([]*clientv3.Client, *connections)
	for index := range clients {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoints[index%len(endpoints)]}})
		check(err)
		_, err = client.Get(ctx, "/")
		check(err)
		clients[index] = client
	}
	return clients
}

// createKeys writes all keys, and waits until every server has applied them.
func createKeys(ctx context.Context, clients []*clientv3.Client, value string) []string {
	keys := make([]string, *keyCount)
	var puts sync.WaitGroup
	for index := range keys {
		keys[index] = fmt.Sprintf("/zkload/k%07d", index)
		puts.Go(func() {
			_, err := clients[index%len(clients)].Put(ctx, keys[index], value)
			check(err)
		})
	}
	puts.Wait()
	for _, client := range clients {
		_, err := client.Get(ctx, keys[0])
		check(err)
	}
	return keys
}

// send keeps one request in flight until the process exits.
func send(client *clientv3.Client, keys []string, value string, completed *atomic.Int64) {
	for {
		key := keys[rand.IntN(len(keys))]
		if rand.IntN(100) < *readPercent {
			response, err := client.Get(context.Background(), key, clientv3.WithSerializable())
			check(err)
			if len(response.Kvs) != 1 {
				check(fmt.Errorf("expected one value for %s, got %d", key, len(response.Kvs)))
			}
		} else {
			_, err := client.Put(context.Background(), key, value)
			check(err)
		}
		completed.Add(1)
	}
}

func main() {
	flag.Parse()
	if *pids == "" {
		log.Fatal("etcdload: pass the process IDs of the servers with -p")
	}
	// Collect garbage rarely, which leaves more CPU time for the servers.
	debug.SetGCPercent(800)
	setup, cancel := context.WithTimeout(context.Background(), setupTimeout)
	defer cancel()
	value := strings.Repeat("x", *valueBytes)
	clients := connect(setup)
	keys := createKeys(setup, clients, value)

	var completed atomic.Int64
	for _, client := range clients {
		for range *window {
			go send(client, keys, value, &completed)
		}
	}
	time.Sleep(*warmUp)
	servers := strings.Split(*pids, ",")
	start, serverBefore, ownBefore := time.Now(), cpuTime(servers...), cpuTime("self")
	completed.Store(0)
	time.Sleep(*duration)
	count := float64(completed.Load())
	elapsed, serverCPU, ownCPU := time.Since(start), cpuTime(servers...)-serverBefore, cpuTime("self")-ownBefore
	if count == 0 {
		check(fmt.Errorf("no request completed within %v", elapsed))
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"ops_s":            count / elapsed.Seconds(),
		"cpu_us":           float64(serverCPU.Microseconds()) / count,
		"generator_cpu_us": float64(ownCPU.Microseconds()) / count,
	}))
}
