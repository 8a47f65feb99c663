// A service with replicas, of which one leads. The environment configures it.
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
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	client, err := tenure.Open(tenure.Config{}) // This also works while the cluster is down.
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	// Report client.Health() in the liveness probe.
	election := tenure.NewElection(client, "billing/leader", tenure.WithTTL(5*time.Second))
	err = election.Lead(ctx, func(ctx context.Context, lease *tenure.Lease) error {
		fmt.Println("leads with token", lease.Token())
		<-ctx.Done() // Work until a loss, a revoke or the shutdown cancels ctx.
		fmt.Println("stopped with token", lease.Token())
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}
