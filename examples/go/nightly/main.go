// Start this from cron on every machine: the job runs on one of them, once a night.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"tenure"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: nightly HOLDER")
	}
	ctx := context.Background()
	client, err := tenure.Connect(ctx, tenure.Config{Holder: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	ran, err := client.Once(ctx, "nightly", 24*time.Hour, backUp, tenure.WithTTL(5*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	if !ran {
		log.Print("the job has already run tonight")
	}
}

func backUp(ctx context.Context, lease *tenure.Lease) error {
	for range 6 {
		fmt.Printf("%s works on %s with token %d\n", lease.Holder(), lease.Name(), lease.Token())
		time.Sleep(500 * time.Millisecond)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	fmt.Printf("%s finished with token %d\n", lease.Holder(), lease.Token())
	return nil
}
