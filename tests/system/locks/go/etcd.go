//go:build etcd

package main

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// connect returns a function that runs one cycle. All cycles share the lease of one session.
func connect(ctx context.Context, address, name string, _ int) func() uint64 {
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{address}}))
	mutex := concurrency.NewMutex(must(concurrency.NewSession(client)), name)
	return func() uint64 {
		check(mutex.Lock(ctx))
		check(mutex.Unlock(ctx))
		return 0
	}
}
