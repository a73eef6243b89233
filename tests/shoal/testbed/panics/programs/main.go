// Ends in the way that its argument names.
package main

import (
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"sync"
	"time"
)

const message = "invalid state"

func main() {
	switch os.Args[1] {
	case "panic":
		panic(message)
	case "lines":
		panic(message + "\nsecond line")
	case "nested":
		defer func() { panic("cleanup") }()
		panic(message)
	case "nil":
		var pointer *int
		go func() { *pointer = 1 }()
		time.Sleep(time.Minute)
	case "fatal":
		new(sync.Mutex).Unlock()
	case "many":
		for range 90 {
			go time.Sleep(time.Minute)
		}
		time.Sleep(100 * time.Millisecond)
		panic(message)
	case "recovered":
		defer func() {
			fmt.Fprintf(os.Stderr, "panic: %v\n\n%s", recover(), debug.Stack())
			os.Exit(2)
		}()
		panic(message)
	case "logged":
		log.SetFlags(0)
		log.Fatal("fatal error: ", message)
	}
}
