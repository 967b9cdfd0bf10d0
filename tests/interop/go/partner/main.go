// Uses go-zookeeper's lock on command: `take mutex <path>` acquires it and prints `taken`, and `give` releases it and prints `given`.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

type quiet struct{}

func (quiet) Printf(string, ...interface{}) {}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func main() {
	conn, _, err := zk.Connect(os.Args[1:2], 8*time.Second, zk.WithLogger(quiet{}))
	must(err)
	var lock *zk.Lock
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		parts := strings.Fields(lines.Text())
		if parts[0] == "take" {
			lock = zk.NewLock(conn, parts[2], zk.WorldACL(zk.PermAll))
			must(lock.Lock())
			fmt.Println("taken")
		} else {
			must(lock.Unlock())
			fmt.Println("given")
		}
	}
	conn.Close()
}
