// At most three processes work at a time.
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
		log.Fatal("usage: semaphore HOLDER")
	}
	ctx := context.Background()
	client, err := tenure.Connect(ctx, tenure.Config{Holder: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	for {
		err := client.Do(ctx, "gpu", train, tenure.WithSlots(3), tenure.WithTTL(5*time.Second))
		if errors.Is(err, tenure.ErrLost) {
			log.Print(err)
		} else if err != nil {
			log.Fatal(err)
		}
	}
}

func train(ctx context.Context, lease *tenure.Lease) error {
	for range 4 {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		fmt.Printf("%s works on %s with token %d\n", lease.Holder(), lease.Name(), lease.Token())
		time.Sleep(500 * time.Millisecond)
	}
	return nil
}
