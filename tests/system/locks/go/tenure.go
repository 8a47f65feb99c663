//go:build tenure

package main

import (
	"context"

	"tenure"
)

// connect returns a function that runs one cycle and returns its token.
func connect(ctx context.Context, address, name string, slots int) func() uint64 {
	client := must(tenure.Connect(ctx, tenure.Config{Endpoints: []string{address}}))
	var options []tenure.Option
	if slots > 0 {
		options = append(options, tenure.WithSlots(slots))
	}
	return func() uint64 {
		lease := must(client.Lock(ctx, name, options...))
		check(lease.Unlock(ctx))
		return lease.Token()
	}
}
