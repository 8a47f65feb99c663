//go:build etcd

package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// connect opens one session. All cycles share its lease.
func connect(ctx context.Context) cycle {
	client := must(clientv3.New(clientv3.Config{Endpoints: arguments.addresses}))
	session := must(concurrency.NewSession(client))
	return func(name string) uint64 {
		mutex := concurrency.NewMutex(session, name)
		check(mutex.Lock(ctx))
		time.Sleep(hold)
		check(mutex.Unlock(ctx))
		return 0
	}
}
