// Five workers share 20 shards. Each takes up to 7, so any three workers cover all shards.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"tenure"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: shards HOLDER")
	}
	ctx := context.Background()
	client, err := tenure.Connect(ctx, tenure.Config{Holder: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	for range 7 {
		go serveShards(ctx, client)
		time.Sleep(500 * time.Millisecond) // Workers that start together then get equal shares.
	}
	select {}
}

func serveShards(ctx context.Context, client *tenure.Client) {
	for {
		err := client.Do(ctx, "shards", serve, tenure.WithSlots(20), tenure.WithTTL(5*time.Second))
		if errors.Is(err, tenure.ErrLost) {
			log.Print(err)
		} else if err != nil {
			log.Fatal(err)
		}
	}
}

func serve(ctx context.Context, lease *tenure.Lease) error {
	// lease.Slot() is the number of the shard.
	for ctx.Err() == nil {
		fmt.Printf("%s works on %s with token %d\n", lease.Holder(), lease.Name(), lease.Token())
		time.Sleep(500 * time.Millisecond)
	}
	return nil
}
