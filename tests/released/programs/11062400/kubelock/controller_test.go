// A controller written against kubelock of release 11062400. Never change it.
package controller

import (
	"context"
	"testing"
	"time"

	"k8s.io/client-go/tools/leaderelection"

	"tenure"
	"tenure/kubelock"
	"tenure/tenuretest"
)

var (
	_ func(*tenure.Client, string, string) *kubelock.Lock = kubelock.New
	_ func(*kubelock.Lock) *tenure.Lease                  = (*kubelock.Lock).Lease
)

func TestControllersLeadInTurn(t *testing.T) {
	server := tenuretest.Start(t)
	for index, pod := range []string{"pod-a", "pod-b"} {
		// Shorter than the lease, so the second pod leads only after a release.
		ctx, stop := context.WithTimeout(context.Background(), time.Minute)
		defer stop()
		lock := kubelock.New(server.Client, "controller/leader", pod)
		leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock:            lock,
			LeaseDuration:   2 * time.Minute,
			RenewDeadline:   time.Minute,
			RetryPeriod:     100 * time.Millisecond,
			ReleaseOnCancel: true,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) { stop() },
				OnStoppedLeading: func() {},
			},
		})
		lease := lock.Lease()
		if lease == nil {
			t.Fatalf("%s never led", pod)
		}
		if lease.Holder() != pod || lease.Token() != uint64(index+1) || lease.Held() {
			t.Fatalf("%s: holder %s, token %d, held %t", pod, lease.Holder(), lease.Token(), lease.Held())
		}
	}
}
