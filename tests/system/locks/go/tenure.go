//go:build tenure

package main

import (
	"context"

	"tenure"
)

func connect(ctx context.Context) cycle {
	client := must(tenure.Connect(ctx, tenure.Config{}))
	var options []tenure.Option
	if arguments.slots > 0 {
		options = append(options, tenure.WithSlots(arguments.slots))
	}
	return func(name string) uint64 {
		lease := must(client.Lock(ctx, name, options...))
		check(lease.Unlock(ctx))
		return lease.Token()
	}
}
