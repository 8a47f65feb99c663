package kubelock_test

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"k8s.io/client-go/tools/leaderelection"

	"tenure"
	"tenure/kubelock"
)

// The tests run this as a process of its own.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := tenure.Connect(ctx, tenure.Config{})
	if err != nil {
		log.Fatal(err)
	}
	lock := kubelock.New(client, "controller/leader", os.Getenv("POD_NAME"))
	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock:          lock,
		LeaseDuration: 15 * time.Second,
		RenewDeadline: 10 * time.Second,
		RetryPeriod:   2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) {
				lease := lock.Lease()
				context.AfterFunc(lease.Context(), func() { log.Fatal(lease.Err()) })
				log.Print("leads with token ", lease.Token())
				<-ctx.Done() // Run the controllers here.
			},
			OnStoppedLeading: func() { log.Print("stopped") },
		},
	})
}
