// Any number of workers share 20 shards evenly.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"tenure"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: shards HOLDER")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := tenure.Open(tenure.Config{Holder: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	err = client.Shards(ctx, "shards", 20, serve,
		tenure.WithTTL(5*time.Second), tenure.WithEvery(500*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
}

// serve is called again and again for each shard. shard.Slot() is the number of the shard.
func serve(_ context.Context, shard *tenure.Lease) error {
	fmt.Printf("%s works on %s with token %d\n", os.Args[1], shard.Name(), shard.Token())
	return nil
}
