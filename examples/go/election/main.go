// One of several processes leads, and another takes over if it fails.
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
		log.Fatal("usage: election HOLDER")
	}
	ctx := context.Background()
	client, err := tenure.Connect(ctx, tenure.Config{Holder: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	election := tenure.NewElection(client, "leader", tenure.WithTTL(5*time.Second))
	for {
		lease, err := election.Campaign(ctx, "my address")
		if err != nil {
			log.Fatal(err)
		}
		// Pass lease.Context() to the work: it is cancelled when the term ends.
		for lease.Context().Err() == nil {
			fmt.Printf("%s works on %s with token %d\n", lease.Holder(), lease.Name(), lease.Token())
			time.Sleep(500 * time.Millisecond)
		}
		log.Print(lease.Err())
	}
}
