//go:build valkey

package main

import (
	"context"
	"crypto/rand"
	"log"
	"time"

	"github.com/go-redsync/redsync/v4"
	pool "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

const (
	ttl          = 15 * time.Second
	unlockScript = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])"
)

func connect(ctx context.Context) cycle {
	if arguments.system == "waitaof" {
		return connectPrimary(ctx)
	}
	var pools []pool.Pool
	for _, address := range arguments.addresses {
		pools = append(pools, goredis.NewPool(newClient(address)))
	}
	locks := redsync.New(pools...)
	return func(name string) uint64 {
		// By default, a waiter gives up after a few seconds.
		mutex := locks.NewMutex(name, redsync.WithExpiry(ttl), redsync.WithTries(1000))
		check(mutex.LockContext(ctx))
		time.Sleep(hold)
		must(mutex.UnlockContext(ctx))
		return 0
	}
}

// newClient allows each thread a connection. The default would limit the writes that share a sync.
func newClient(address string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: address, PoolSize: threads})
}

func connectPrimary(ctx context.Context) cycle {
	client := newClient(arguments.addresses[0])
	unlock := must(client.ScriptLoad(ctx, unlockScript).Result())
	write := func(command ...any) {
		pipeline := client.Pipeline()
		pipeline.Do(ctx, command...)
		// ../workers.py explains why WAIT comes first.
		pipeline.Do(ctx, "WAIT", 1, 0)
		pipeline.Do(ctx, "WAITAOF", 1, 1, 0)
		if _, err := pipeline.Exec(ctx); err != nil {
			log.Fatal(command, err)
		}
	}
	return func(name string) uint64 {
		owner := rand.Text()
		write("SET", name, owner, "NX", "PX", ttl.Milliseconds())
		time.Sleep(hold)
		write("EVALSHA", unlock, 1, name, owner)
		return 0
	}
}
