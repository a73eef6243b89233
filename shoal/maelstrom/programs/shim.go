// Runs a Go program on virtual time. go.py compiles this file into the program, and turns.py drives it.
//
// The program runs in a testing/synctest bubble, whose clock advances only when all goroutines are blocked.

//go:build go1.25

package main

import (
	"bufio"
	"encoding/json"
	"hash/fnv"
	"math/rand"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

var shoalArguments = os.Args

type shoalStart struct {
	Channel uintptr
	Now     float64
	Seed    string
	Pid     int
}

// shoalInput replaces the program's stdin. A read blocks until data is available.
type shoalInput struct {
	sync.Mutex
	filled *sync.Cond
	text   []byte
}

func (input *shoalInput) read(into []byte) (int, error) {
	input.Lock()
	defer input.Unlock()
	for len(input.text) == 0 {
		input.filled.Wait()
	}
	count := copy(into, input.text)
	input.text = input.text[count:]
	return count, nil
}

func (input *shoalInput) write(line string) {
	input.Lock()
	defer input.Unlock()
	input.text = append(input.text, line...)
	input.filled.Signal()
}

func TestMain(m *testing.M) {
	if os.Getenv("SHOAL_START") == "" { // real time: run as an ordinary program
		main()
		syscall.Exit(0)
	}
	os.Args = os.Args[:1]
	runtime.GOMAXPROCS(1)
	os.Exit(m.Run())
}

func TestShoal(t *testing.T) {
	os.Args = shoalArguments
	var start shoalStart
	if err := json.Unmarshal([]byte(os.Getenv("SHOAL_START")), &start); err != nil {
		panic(err)
	}
	os.Unsetenv("SHOAL_START")
	hash := fnv.New64a()
	hash.Write([]byte(start.Seed))
	rand.Seed(int64(hash.Sum64()))
	judge := os.NewFile(start.Channel, "judge")
	synctest.Test(t, func(*testing.T) { shoalTurns(start, judge) })
}

func shoalTurns(start shoalStart, judge *os.File) {
	// Offset each program's clock by a few nanoseconds, because many seed their rng with the time.
	begin := time.Now().Add(time.Duration(start.Pid))
	time.Sleep(time.Until(begin.Add(time.Duration(start.Now * 1e9))))
	input := &shoalInput{}
	input.filled = sync.NewCond(input)
	var lock sync.Mutex
	var output []byte
	os.ShoalRead = input.read
	os.ShoalWrite = func(text []byte) (int, error) {
		lock.Lock()
		defer lock.Unlock()
		output = append(output, text...)
		return len(text), nil
	}
	ends := false
	go func() {
		main()
		ends = true
	}()
	reader := bufio.NewReader(judge)
	for {
		synctest.Wait()
		now := time.Since(begin)
		lines := strings.Split(string(output), "\n")
		output = []byte(lines[len(lines)-1])
		var wake any
		if next := os.ShoalNextTimer(); next != 0 {
			// A stopped timer may still be queued, so always advance the clock by at least a microsecond.
			wake = max(time.Unix(0, next).Sub(begin), now+time.Microsecond).Seconds()
		}
		turn, _ := json.Marshal([]any{now.Seconds(), lines[:len(lines)-1], wake, ends})
		judge.Write(append(turn, '\n'))
		if ends {
			syscall.Exit(0)
		}
		line, err := reader.ReadBytes('\n')
		if err != nil {
			syscall.Exit(1)
		}
		var given []string
		var until float64
		if err := json.Unmarshal(line, &[]any{&until, &given}); err != nil {
			panic(err)
		}
		time.Sleep(time.Until(begin.Add(time.Duration(until * 1e9))))
		for _, one := range given {
			input.write(one)
		}
	}
}
