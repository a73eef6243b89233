// Reads and writes the messages of a node. You need not change this file.
//
//	node := NewNode()
//	node.On("ping", func(message Body) {...})          message is the body; message.Text("src") has sent it
//	node.Reply(message, Body{"count": 1})              answers with {"type": "ping_ok", "count": 1}
//	node.Send("n2", "news", Body{"count": 1})          expects no answer
//	node.Call("n2", "ping", func(reply Body) {}, nil)  the function runs if an answer comes
//	node.Refuse(message, 11, "not now")                answers with an error
//	node.After(500*time.Millisecond, function)         once, in half a second
//	node.Every(500*time.Millisecond, function)         again and again
//	node.ID, node.IDs, node.Others                     this node, all nodes, and all but this one
//	node.Run()
//
//	message.Int("count"), message.Text("type")         a field
//	Field[[]int](message, "values")                    a field of any other type, also a struct
//	Save(name, value), Load(name, fallback)            a file that outlives a crash
//
// Your functions run one after the other, so you need no locks. None of them may wait. The names are known
// when the message "init" has come: node.On("init", ...) runs then. Log(...) prints; stdout is only for messages.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"sync"
	"time"
)

const callsMax = 10000 // without an answer; beyond this, the oldest is forgotten

// Body has the fields of a message. A number that has arrived is a json.Number.
type Body map[string]any

func (body Body) Int(name string) int     { return Field[int](body, name) }
func (body Body) Text(name string) string { return Field[string](body, name) }

// Field returns a field as a T, or the zero value if it is absent.
func Field[T any](body Body, name string) T {
	return fromJSON[T](toJSON(body[name]))
}

type Node struct {
	ID          string
	IDs, Others []string

	lock     sync.Mutex // held while a function of yours runs
	ready    chan struct{}
	handlers map[string]func(Body)
	calls    map[int]func(Body)
	number   int
}

func NewNode() *Node {
	return &Node{
		ready:    make(chan struct{}),
		handlers: map[string]func(Body){"init": func(Body) {}},
		calls:    map[int]func(Body){},
		number:   int(time.Now().UnixMicro()), // an answer to a call from before a crash must not fit a new call
	}
}

func (node *Node) On(kind string, handler func(message Body)) { node.handlers[kind] = handler }

func (node *Node) Send(receiver, kind string, fields Body) {
	whole := Body{"src": node.ID, "dest": receiver, "body": withField(fields, "type", kind)}
	os.Stdout.Write(append(toJSON(whole), '\n'))
}

func (node *Node) Call(receiver, kind string, answered func(reply Body), fields Body) {
	node.number++
	node.calls[node.number] = answered
	delete(node.calls, node.number-callsMax)
	node.Send(receiver, kind, withField(fields, "msg_id", node.number))
}

func (node *Node) Reply(message, fields Body) {
	kind, isGiven := fields["type"].(string)
	if !isGiven {
		kind = message.Text("type") + "_ok"
	}
	node.Send(message.Text("src"), kind, withField(fields, "in_reply_to", message["msg_id"]))
}

func (node *Node) Refuse(message Body, code int, text string) {
	node.Reply(message, Body{"type": "error", "code": code, "text": text})
}

func (node *Node) After(delay time.Duration, function func()) {
	time.AfterFunc(delay, func() {
		<-node.ready
		node.lock.Lock()
		defer node.lock.Unlock()
		function()
	})
}

func (node *Node) Every(interval time.Duration, function func()) {
	node.After(interval, func() {
		node.Every(interval, function)
		function()
	})
}

func (node *Node) Run() {
	input := json.NewDecoder(os.Stdin)
	input.UseNumber()
	for {
		var whole struct {
			Src  string
			Body Body
		}
		problem := input.Decode(&whole)
		if problem == io.EOF {
			return
		}
		panicOn(problem)
		node.receive(withField(whole.Body, "src", whole.Src))
	}
}

func (node *Node) receive(message Body) {
	node.lock.Lock()
	defer node.lock.Unlock()
	kind := message.Text("type")
	if _, isReply := message["in_reply_to"]; isReply {
		number := message.Int("in_reply_to")
		if answered := node.calls[number]; answered != nil {
			delete(node.calls, number)
			answered(message)
		}
	} else if kind == "init" {
		node.ID, node.IDs = message.Text("node_id"), Field[[]string](message, "node_ids")
		for _, name := range node.IDs {
			if name != node.ID {
				node.Others = append(node.Others, name)
			}
		}
		node.handlers[kind](message)
		node.Reply(message, nil)
		close(node.ready)
	} else if handler := node.handlers[kind]; handler != nil {
		handler(message)
	} else {
		node.Refuse(message, 10, "the program has no function for "+kind)
	}
}

// Log prints something for yourself. `shoal lab run` shows it.
func Log(values ...any) { fmt.Fprintln(os.Stderr, values...) }

// Save keeps a value as JSON, whole or not at all. Of a struct, it keeps the fields with a capital letter.
func Save(name string, value any) {
	panicOn(os.WriteFile(name+".new", toJSON(value), 0o644))
	panicOn(os.Rename(name+".new", name+".json"))
}

// Load returns what was saved last.
func Load[T any](name string, fallback T) T {
	text, problem := os.ReadFile(name + ".json")
	if errors.Is(problem, os.ErrNotExist) {
		return fallback
	}
	panicOn(problem)
	return fromJSON[T](text)
}

func withField(fields Body, name string, value any) Body {
	all := Body{}
	maps.Copy(all, fields)
	all[name] = value
	return all
}

func toJSON(value any) []byte {
	text, problem := json.Marshal(value)
	panicOn(problem)
	return text
}

func fromJSON[T any](text []byte) (value T) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	panicOn(decoder.Decode(&value))
	return value
}

func panicOn(problem error) {
	if problem != nil {
		panic(problem)
	}
}
