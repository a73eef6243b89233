// Your program. README.md says what it must do, and node.go what it can use.
package main

func main() {
	node := NewNode()
	node.On("ping", func(message Body) {
		node.Reply(message, Body{"text": node.ID + " greets " + message.Text("src")})
	})
	node.Run()
}
