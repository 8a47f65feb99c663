package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

var workload = traffic.EtcdPutDeleteLease

// sendTraffic runs clients for keys, leases and watches until finish is closed.
func sendTraffic(logger *zap.Logger, clients *client.ClientSet, endpoints []string, finish <-chan struct{}) {
	// With etcd's 200 ms, no call would outlast an election, and many would fail on a busy machine.
	traffic.RequestTimeout = time.Second
	ctx := context.Background()
	profile := traffic.KeyValueHigh
	writers := traffic.RunTrafficLoopParam{
		// A large burst would send all calls at the start, or right after a fault.
		QPSLimiter:                         rate.NewLimiter(rate.Limit(profile.MaximalQPS), profile.MemberClientCount),
		IDs:                                clients.IdentityProvider(),
		LeaseIDStorage:                     identity.NewLeaseIDStorage(),
		NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(profile.MaxNonUniqueRequestConcurrency),
		KeyStore:                           traffic.NewKeyStore(10, "key"),
		Finish:                             finish,
	}
	watchers := traffic.RunWatchLoopParam{
		Config:     traffic.WatchDefault,
		QPSLimiter: writers.QPSLimiter,
		KeyStore:   writers.KeyStore,
		Finish:     finish,
		Logger:     logger,
	}
	watchers.Config.MemberClientCount = len(endpoints)
	watchers.Config.ClusterClientCount = 1

	var running sync.WaitGroup
	check(traffic.SimulateKeyValueTraffic(ctx, &running, &profile, endpoints, clients, workload, writers))
	check(traffic.SimulateWatchTraffic(ctx, &running, &watchers.Config, endpoints, clients, workload, watchers))
	for _, endpoint := range endpoints {
		own := must(clients.NewClient([]string{endpoint}))
		running.Go(func() { cycleLeases(own, writers) })
	}
	running.Wait()
}

// cycleLeases grants and revokes leases. In etcd's own traffic, only about one call in a hundred is
// a revoke, so a short run could miss a fault in it.
func cycleLeases(own *client.RecordingClient, shared traffic.RunTrafficLoopParam) {
	for {
		select {
		case <-shared.Finish:
			return
		default:
		}
		check(shared.QPSLimiter.Wait(context.Background()))
		cycleLease(own, shared)
	}
}

func cycleLease(own *client.RecordingClient, shared traffic.RunTrafficLoopParam) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*traffic.RequestTimeout)
	defer cancel()
	key := shared.KeyStore.GetKey()
	// A failed write makes the search for a linearization longer, and a failed read does not. So
	// this read goes first to a member that may be down.
	if _, err := own.Get(ctx, key); err != nil {
		return
	}
	lease, err := own.LeaseGrant(ctx, traffic.DefaultLeaseTTL)
	if err != nil {
		return
	}
	if _, err := own.PutWithLease(ctx, key, fmt.Sprint(shared.IDs.NewRequestID()), int64(lease.ID)); err != nil {
		return
	}
	// The client records the result.
	_, _ = own.LeaseRevoke(ctx, int64(lease.ID))
}
