// For test_languages.py: shows its random numbers and clocks, and saves between its messages.
package main

import (
	secure "crypto/rand"
	"fmt"
	"math"
	"math/rand"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"time"
)

var begun = time.Now().UnixMilli()
var timer *time.Timer
var garbage []byte

func init() { timer = time.NewTimer(250 * time.Millisecond) }

// race returns the order in which goroutines, timers and select have acted.
func race() (order string) {
	var lock sync.Mutex
	var group sync.WaitGroup
	ready := make(chan int)
	close(ready)
	for number := range 12 {
		group.Go(func() {
			time.Sleep(time.Millisecond)
			garbage = make([]byte, 4<<20)
			runtime.Gosched()
			lock.Lock()
			defer lock.Unlock()
			select {
			case <-ready:
				order += fmt.Sprint(" a", number)
			case <-ready:
				order += fmt.Sprint(" b", number)
			}
			time.Sleep(time.Millisecond)
		})
	}
	group.Wait()
	return order
}

// checksum adds the bits of a function's results for many random numbers.
func checksum(function func(float64) float64) (sum uint32) {
	for range 5000 {
		sum += uint32(math.Float64bits(function(rand.Float64())))
	}
	return sum
}

func main() {
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	node := NewNode()
	node.On("init", func(Body) {
		set, order := map[string]bool{}, ""
		for number := range 40 {
			set[fmt.Sprint(number)] = true
		}
		for key := range set {
			order += key
		}
		node.Send("c1", "drawn", Body{
			"values":     []any{rand.Int63(), secure.Text(), race()},
			"order":      order,
			"arithmetic": checksum(func(x float64) float64 { return 0.15 + 0.3*x }),
			"functions":  checksum(func(x float64) float64 { return math.Exp(x) + math.Log(x) + math.Sin(x) + math.Pow(x, 1.7) }),
		})
		Save("count", Load("count", 0)+1)
		go func() {
			<-timer.C
			node.Send("c1", "clock", Body{"begun": begun, "now": time.Now().UnixMilli()})
			Save("count", Load("count", 0)+1)
		}()
	})
	node.On("echo", func(message Body) { node.Reply(message, Body{"echo": message["echo"]}) })
	node.Run()
}
