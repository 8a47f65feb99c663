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
	client, err := tenure.Open(tenure.Config{Holder: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	election := tenure.NewElection(client, "leader",
		tenure.WithTTL(5*time.Second), tenure.WithEvery(500*time.Millisecond))
	if err := election.Lead(context.Background(), work); err != nil {
		log.Fatal(err)
	}
}

// work is called again and again while this process leads.
func work(_ context.Context, lease *tenure.Lease) error {
	fmt.Printf("%s works on %s with token %d\n", lease.Holder(), lease.Name(), lease.Token())
	return nil
}
