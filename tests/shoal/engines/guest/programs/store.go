// A store with a set and a lock, and its client: store serve, or store ask HOST.
//
// The set has a planted race: a value that arrives while a checkpoint is renamed is lost.
// The lock is right, as long as the server's clock is.
package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"
)

const lease = 2 * time.Second

var (
	mutex      sync.Mutex
	saved, log []string
	holder     string
	expires    time.Time
)

func checkpoints() {
	for range time.Tick(time.Second) {
		os.WriteFile("/tmp/checkpoint.new", nil, 0o644)
		mutex.Lock()
		all := append(append([]string{}, saved...), log...)
		mutex.Unlock()
		os.Rename("/tmp/checkpoint.new", "/tmp/checkpoint")
		mutex.Lock()
		saved, log = all, nil
		mutex.Unlock()
	}
}

func answer(verb, argument string) string {
	mutex.Lock()
	defer mutex.Unlock()
	switch {
	case verb == "add":
		log = append(log, argument)
	case verb == "read":
		return strings.Join(append(append([]string{}, saved...), log...), " ")
	case verb == "acquire" && (holder == "" || time.Now().After(expires)):
		holder, expires = argument, time.Now().Add(lease)
	case verb == "release" && holder == argument:
		holder = ""
	default:
		return "false"
	}
	return "OK"
}

func main() {
	if os.Args[1] == "ask" {
		server, err := net.Dial("tcp", os.Args[2]+":7000")
		if err != nil {
			panic(err)
		}
		go io.Copy(server, os.Stdin)
		io.Copy(os.Stdout, server)
		return
	}
	go checkpoints()
	listener, _ := net.Listen("tcp", ":7000")
	for {
		client, _ := listener.Accept()
		go func() {
			for lines := bufio.NewScanner(client); lines.Scan(); {
				verb, argument, _ := strings.Cut(lines.Text(), " ")
				fmt.Fprintln(client, answer(verb, argument))
			}
		}()
	}
}
