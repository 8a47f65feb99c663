// Package kubelock lets client-go's leader election use a Tenure lease instead of a Kubernetes
// Lease. Controllers in different Kubernetes clusters can then elect one leader.
//
// client-go reads a record, decides by its own clock whether the record has expired, and writes a
// new one. A [Lock] leaves that decision to Tenure: another holder's record never looks expired,
// and a write succeeds only if Tenure grants or extends the lease.
//
// client-go's coordinated leader election is not supported.
package kubelock

import (
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"tenure"
)

// releaseWaitMax limits the wait for a release. After failed renewals, client-go cancels the
// leader's context only when the release has returned, and would wait another RenewDeadline for it.
const releaseWaitMax = time.Second

// Lock is a [resourcelock.Interface] for one elector and one term. A term begins when the lock wins
// the lease. After the term, the lock never wins again: create a new one.
type Lock struct {
	client   *tenure.Client
	name     string
	identity string

	mu     sync.Mutex                        // guards the fields below; not held during a request
	reads  uint64                            // the number of records that Get has returned
	lease  *tenure.Lease                     // nil before the term, and then never replaced
	record resourcelock.LeaderElectionRecord // the last record written in the term
	expiry *time.Timer                       // ends a term that client-go no longer renews
}

var _ resourcelock.Interface = (*Lock)(nil)

// New returns a lock on the lease name, in the client's namespace. identity is the holder's name,
// such as CLUSTER/POD. Processes with the same identity also exclude each other.
func New(client *tenure.Client, name, identity string) *Lock {
	return &Lock{client: client, name: name, identity: identity}
}

// Lease returns the lease of the term, or nil before the term. It is never nil in OnStartedLeading.
// It has the fencing token, and a context that ends as soon as the lease cannot be relied on.
// client-go's own context can end later.
func (l *Lock) Lease() *tenure.Lease {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lease
}

// Get reads the current holder. A free lease is an empty record. Once the term has begun, Get makes
// no request, and returns this lock's own record or the error that ended the lease.
func (l *Lock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	record, err := l.currentRecord(ctx)
	if err != nil {
		return nil, nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// client-go takes a record as expired if its bytes stay the same for the lease's duration.
	l.reads++
	return &record, fmt.Append(nil, l.reads), nil
}

func (l *Lock) currentRecord(ctx context.Context) (record resourcelock.LeaderElectionRecord, err error) {
	if lease := l.Lease(); lease != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.record, lease.Err()
	}
	state, err := l.client.Get(ctx, l.name)
	if err != nil || state.Held == nil {
		return record, err
	}
	record.HolderIdentity = state.Held.Holder
	if record.HolderIdentity == l.identity {
		// client-go compares only the names, and would report that this process leads.
		record.HolderIdentity = "tenure:" + l.identity
	}
	record.LeaseDurationSeconds = int((state.Held.TTL.Duration() + time.Second - 1) / time.Second)
	return record, nil
}

// Create is the same as [Lock.Update], because a lease needs no creation.
func (l *Lock) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.Update(ctx, record)
}

// Update claims the lease before the term, with the record's duration as the ttl, and extends it in
// the term. A record without a holder releases the lease.
func (l *Lock) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) (err error) {
	lease := l.Lease()
	if record.HolderIdentity == "" {
		return release(ctx, lease)
	}
	ttl := time.Duration(record.LeaseDurationSeconds) * time.Second
	if lease == nil {
		lease, err = l.client.TryLock(ctx, l.name, tenure.WithHolder(l.identity), tenure.WithTTL(ttl))
	} else {
		// This must be a real extend, because client-go counts RenewDeadline from its first failed
		// call. A local check would fail only when the lease has already ended.
		err = lease.SetValue(ctx, "")
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lease, l.record = lease, record
	if l.expiry != nil {
		l.expiry.Stop()
	}
	// Without ReleaseOnCancel, client-go just stops renewing. The Tenure client would then extend the
	// lease for as long as the process lives. It also repeats a failed release by itself.
	l.expiry = time.AfterFunc(ttl, func() { _ = release(context.Background(), lease) })
	return nil
}

// release gives up the lease, if there is one. A slow release continues in the background.
func release(ctx context.Context, lease *tenure.Lease) error {
	if lease == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, releaseWaitMax)
	defer cancel()
	return lease.Unlock(ctx)
}

// RecordEvent does nothing. The lease's history records each term.
func (l *Lock) RecordEvent(string) {}

// Identity returns the holder's name.
func (l *Lock) Identity() string { return l.identity }

// Describe returns the lease's name, for client-go's log.
func (l *Lock) Describe() string { return l.name }
