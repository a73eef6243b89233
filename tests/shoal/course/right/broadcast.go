// Lab 10: a few times a second, each other node gets the values of this node's clients that it has not confirmed.
package main

import (
	"maps"
	"slices"
	"time"
)

func main() {
	node := NewNode()
	known := map[int]bool{}
	unconfirmed := map[string]map[int]bool{}
	node.On("init", func(Body) {
		for _, name := range node.Others {
			unconfirmed[name] = map[int]bool{}
		}
	})
	node.On("topology", func(message Body) { node.Reply(message, nil) })
	node.On("read", func(message Body) {
		node.Reply(message, Body{"messages": slices.AppendSeq([]int{}, maps.Keys(known))})
	})
	node.On("broadcast", func(message Body) {
		known[message.Int("message")] = true
		for _, waiting := range unconfirmed {
			waiting[message.Int("message")] = true
		}
		node.Reply(message, nil)
	})
	node.On("gossip", func(message Body) {
		for _, value := range Field[[]int](message, "values") {
			known[value] = true
		}
		node.Reply(message, nil)
	})
	node.Every(500*time.Millisecond, func() {
		for name, waiting := range unconfirmed {
			values := slices.Collect(maps.Keys(waiting))
			confirmed := func(Body) {
				for _, value := range values {
					delete(waiting, value)
				}
			}
			if len(values) > 0 {
				node.Call(name, "gossip", confirmed, Body{"values": values})
			}
		}
	})
	node.Run()
}
