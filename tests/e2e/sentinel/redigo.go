// A client program in Go (see rig.py). With the argument "redigo" it asks the Sentinels for the master.
// With "redisc" it is a cluster client, and SENTINELS names the nodes at which it starts.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/FZambia/sentinel"
	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
)

var timeouts = []redis.DialOption{redis.DialConnectTimeout(time.Second), redis.DialReadTimeout(time.Second)}

func main() {
	var pairs [][2]any
	if err := json.Unmarshal([]byte(os.Getenv("SENTINELS")), &pairs); err != nil {
		log.Fatal(err)
	}
	var addresses []string
	for _, pair := range pairs {
		addresses = append(addresses, fmt.Sprintf("%v:%v", pair[0], pair[1]))
	}
	if os.Args[1] == "redisc" {
		go keepSending(toCluster(addresses))
	} else {
		go keepSending(toMaster(addresses))
	}
	io.Copy(io.Discard, os.Stdin) // it ends with the test
}

func keepSending(send func(int) error) {
	for number := 0; ; number++ {
		if err := send(number); err != nil {
			log.Print(err)
		} else {
			fmt.Println(number)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func toMaster(addresses []string) func(int) error {
	sentinels := &sentinel.Sentinel{Addrs: addresses, MasterName: "mymaster",
		Dial: func(address string) (redis.Conn, error) { return redis.Dial("tcp", address, timeouts...) }}
	pool := &redis.Pool{MaxIdle: 1, Dial: func() (redis.Conn, error) {
		address, err := sentinels.MasterAddr()
		if err != nil {
			return nil, err
		}
		return redis.Dial("tcp", address, append(timeouts, redis.DialDatabase(1))...)
	}}
	return func(number int) error {
		connection := pool.Get()
		defer connection.Close()
		if !sentinel.TestRole(connection, "master") {
			return errors.New("no master")
		}
		_, err := connection.Do("SADD", "done:redigo", number)
		return err
	}
}

func toCluster(addresses []string) func(int) error {
	cluster := &redisc.Cluster{StartupNodes: addresses, DialOptions: timeouts}
	if err := cluster.Refresh(); err != nil {
		log.Fatal(err)
	}
	return func(number int) error {
		connection := cluster.Get()
		defer connection.Close()
		following, err := redisc.RetryConn(connection, 3, 100*time.Millisecond)
		if err == nil {
			_, err = following.Do("INCR", fmt.Sprintf("done:%d", number))
		}
		if err != nil {
			cluster.Refresh()
		}
		return err
	}
}
