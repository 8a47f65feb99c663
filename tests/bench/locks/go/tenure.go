//go:build tenure

package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"tenure"
)

func connect(ctx context.Context) cycle {
	client := must(tenure.Connect(ctx, tenure.Config{}))
	if role := os.Getenv("ROLE"); role != "" {
		serve(ctx, client, role)
		os.Exit(0)
	}
	var options []tenure.Option
	if arguments.slots > 0 {
		options = append(options, tenure.WithSlots(arguments.slots))
	}
	return func(name string) (token uint64) {
		check(client.Do(ctx, name, func(_ context.Context, lease *tenure.Lease) error {
			token = lease.Token()
			time.Sleep(hold)
			return nil
		}, options...))
		return token
	}
}

func serve(ctx context.Context, client *tenure.Client, role string) {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	defer client.Close()
	idle := func(ctx context.Context, _ *tenure.Lease) error {
		fmt.Println()
		<-ctx.Done()
		return nil
	}
	if role == "shards" {
		check(client.Shards(ctx, arguments.prefix, arguments.slots, idle))
	} else {
		check(tenure.NewElection(client, arguments.prefix).Lead(ctx, idle))
	}
}
