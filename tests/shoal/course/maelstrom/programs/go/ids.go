// unique-ids, with goroutines. Each answer holds a lock for 20 ms. Wrong: "counter", which begins anew after a restart.

package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"sync"
	"time"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

var lock sync.Mutex
var count int

func answer(request message) {
	lock.Lock()
	defer lock.Unlock()
	kind := request.Body["type"].(string)
	body := map[string]any{"type": kind + "_ok", "in_reply_to": request.Body["msg_id"]}
	if kind == "generate" {
		time.Sleep(20 * time.Millisecond)
		count++
		body["id"] = fmt.Sprint(rand.Int63())
		if len(os.Args) > 1 {
			body["id"] = fmt.Sprint(request.Dest, count)
		}
	}
	line, _ := json.Marshal(message{request.Dest, request.Src, body})
	fmt.Println(string(line))
}

func main() {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var request message
		if err := json.Unmarshal(lines.Bytes(), &request); err != nil {
			panic(err)
		}
		go answer(request)
	}
}
