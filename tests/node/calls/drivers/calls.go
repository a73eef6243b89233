// Makes the calls that truth.py lists with one driver: calls DRIVER PORT. "serve" is the HTTP server.
package main

import (
	"database/sql"
	"io"
	"net/http"
	"os"
	"path"
	"strconv"
	"strings"

	_ "github.com/go-sql-driver/mysql"
	"github.com/gomodule/redigo/redis"
	_ "github.com/jackc/pgx/v4/stdlib"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func useSQL(db *sql.DB, first, second string) {
	insert := "INSERT INTO notes VALUES (" + first + ", " + second + ")"
	for number := 0; number < 7; number++ {
		must(db.Exec(insert, number, "secret"))
	}
	db.Exec(insert, 6, "secret")
	must(db.Query("SELECT body FROM notes WHERE id < "+first, 2)).Close()
	tx := must(db.Begin())
	must(tx.Exec(insert, 7, "secret"))
	must(tx.Exec("UPDATE notes SET body = "+first, "secret"))
	tx.Commit()
	tx = must(db.Begin())
	must(tx.Exec("DELETE FROM notes"))
	tx.Rollback()
}

func useRedis(address string) {
	db := must(redis.Dial("tcp", address))
	db.Do("RPUSH", "list", "secret")
	db.Do("INCR", "list")
	db.Do("BRPOP", "list", 0)
	db.Send("SET", "a", 1)
	db.Do("GET", "a")
	db.Send("MULTI")
	db.Send("INCR", "a")
	db.Send("GET", "a")
	db.Do("EXEC")
	db.Do("SUBSCRIBE", "one", "two")
	must(db.Receive())
	must(redis.Dial("tcp", address)).Do("PUBLISH", "two", "secret")
	must(db.Receive())
}

func useHTTP(address string, protocols *http.Protocols) {
	client := http.Client{Transport: &http.Transport{Protocols: protocols, ExpectContinueTimeout: 30e9}}
	for _, call := range []string{"POST 201", "HEAD 200", "GET 404", "DELETE 204", "PUT 503"} {
		method, status, _ := strings.Cut(call, " ")
		request := must(http.NewRequest(method, "http://"+address+"/v1/orders/"+status+"?key=secret", nil))
		if method[0] == 'P' {
			request.Body = io.NopCloser(strings.NewReader("secret"))
			request.Header.Set("Expect", "100-continue")
		}
		must(io.ReadAll(must(client.Do(request)).Body))
	}
}

func answer(reply http.ResponseWriter, request *http.Request) {
	io.ReadAll(request.Body)
	reply.WriteHeader(must(strconv.Atoi(path.Base(request.URL.Path))))
	io.WriteString(reply, "done")
	if request.Method == "GET" {
		reply.(http.Flusher).Flush() // makes it chunked
	}
}

func main() {
	driver, address := os.Args[1], "127.0.0.1:"+os.Args[2]
	protocols := new(http.Protocols)
	protocols.SetHTTP1(driver != "gohttp2")
	protocols.SetUnencryptedHTTP2(driver != "gohttp1")
	switch driver {
	case "pgx":
		useSQL(must(sql.Open("pgx", "postgres://root@"+address+"/postgres")), "$1", "$2")
	case "gomysql":
		useSQL(must(sql.Open("mysql", "root@tcp("+address+")/app")), "?", "?")
	case "redigo":
		useRedis(address)
	case "serve":
		panic((&http.Server{Addr: address, Protocols: protocols, Handler: http.HandlerFunc(answer)}).ListenAndServe())
	default:
		useHTTP(address, protocols)
	}
}
