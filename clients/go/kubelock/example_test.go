package kubelock_test

import (
	"cmp"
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
	// client-go releases as soon as its context ends, so a leader ends that only after its work.
	electing, resign := context.WithCancel(context.Background())
	postponeResign := context.AfterFunc(ctx, resign)
	leaderelection.RunOrDie(electing, leaderelection.LeaderElectionConfig{
		Lock:            lock,
		ReleaseOnCancel: true,
		LeaseDuration:   15 * time.Second,
		RenewDeadline:   10 * time.Second,
		RetryPeriod:     2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) {
				if !postponeResign() {
					return // SIGTERM came first.
				}
				defer resign()
				lease := lock.Lease()
				go func() {
					<-lease.Ending()
					if electing.Err() == nil { // The work still runs.
						log.Fatal(cmp.Or(lease.Err(), tenure.ErrRevoked))
					}
				}()
				log.Print("leads with token ", lease.Token())
				<-ctx.Done() // Run the controllers here, and return when they have stopped.
			},
			OnStoppedLeading: func() { log.Print("stopped") },
		},
	})
}
