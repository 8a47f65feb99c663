// This program uses etcd's package `concurrency` as an application would. ../programs.py describes
// its arguments, its variables and the lines that it reads and prints.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var (
	ctx   = context.Background()
	input = bufio.NewScanner(os.Stdin)
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func connect() *clientv3.Client {
	config := clientv3.Config{
		Endpoints:   strings.Split(os.Getenv("ETCDCTL_ENDPOINTS"), ","),
		Username:    os.Getenv("ETCDCTL_USER"),
		Password:    os.Getenv("ETCDCTL_PASSWORD"),
		DialTimeout: 30 * time.Second,
	}
	if ca := os.Getenv("ETCDCTL_CACERT"); ca != "" {
		config.TLS = must(transport.TLSInfo{TrustedCAFile: ca}.ClientConfig())
	}
	return must(clientv3.New(config))
}

// newSession starts a session. The program exits when the session ends.
func newSession(client *clientv3.Client) *concurrency.Session {
	ttl := must(strconv.Atoi(os.Getenv("LEASE_TTL")))
	session := must(concurrency.NewSession(client, concurrency.WithTTL(ttl)))
	go func() {
		<-session.Done()
		log.Fatal("the session has ended")
	}()
	return session
}

// takeTurns acquires and releases on request. acquire returns the fencing token.
func takeTurns(acquire func() int64, release func(context.Context) error) {
	for input.Scan() {
		fmt.Println("holds", acquire())
		input.Scan()
		check(release(ctx))
		fmt.Println("released")
	}
}

func lock(client *clientv3.Client, name string) {
	mutex := concurrency.NewMutex(newSession(client), name)
	takeTurns(func() int64 {
		check(mutex.Lock(ctx))
		guarded := must(client.Txn(ctx).If(mutex.IsOwner()).Then(clientv3.OpGet(mutex.Key())).Commit())
		if !guarded.Succeeded {
			log.Fatal("the holder fails the mutex's own guard")
		}
		return guarded.Responses[0].GetResponseRange().Kvs[0].CreateRevision
	}, mutex.Unlock)
}

func elect(client *clientv3.Client, name, value string) {
	election := concurrency.NewElection(newSession(client), name)
	takeTurns(func() int64 {
		check(election.Campaign(ctx, "candidate"))
		check(election.Proclaim(ctx, value))
		if leader := must(election.Leader(ctx)).Kvs[0]; string(leader.Value) != value {
			log.Fatalf("elected, but the leader is %v", leader)
		}
		return election.Rev()
	}, election.Resign)
}

func observe(client *clientv3.Client, name string) {
	for response := range concurrency.NewElection(newSession(client), name).Observe(ctx) {
		fmt.Println(string(response.Kvs[0].Value))
	}
	log.Fatal("the observation has ended")
}

func main() {
	client, recipe, name, value := connect(), os.Args[1], os.Args[2], os.Args[3]
	switch recipe {
	case "lock":
		lock(client, name)
	case "elect":
		elect(client, name, value)
	case "observe":
		observe(client, name)
	case "stm":
		transfer(client, name)
	default:
		log.Fatalf("unknown recipe %q", recipe)
	}
}
