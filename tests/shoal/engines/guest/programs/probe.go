// Prints all that differs between two ordinary runs, and then waits for a second in several ways.
package main

import (
	"fmt"
	"math/rand"
	"time"
)

func main() {
	names, order := make(chan int), []int{}
	for name := range map[int]bool{1: true, 2: true, 3: true, 4: true, 5: true} {
		go func() { names <- name }()
	}
	for range 5 {
		order = append(order, <-names)
	}
	fmt.Println("luck", order, rand.Int(), time.Now().UnixNano())
	for {
		time.Sleep(time.Second)
		fmt.Println("waited sleep", time.Now().Unix())
		<-time.After(time.Second)
		fmt.Println("waited timer", time.Now().Unix())
	}
}
