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
	// Unlike Connect, Open lets the job wait if the cluster is down when cron starts it.
	client, err := tenure.Open(tenure.Config{Holder: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	night, err := client.OnceEach(context.Background(), "nightly", tenure.Day, backUp, tenure.WithTTL(5*time.Second))
	if err != nil {
		log.Fatalf("the run for %s has failed: %v", night.Key, err)
	}
	if !night.Ran {
		log.Printf("%s has already run the job for %s", night.DoneBy, night.Key)
	}
}

func backUp(ctx context.Context, lease *tenure.Lease, _ string) error {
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
