package tenure

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"tenure/internal/clock"
)

// Election is a candidate or observer in the election for a lease.
//
// Its methods follow etcd's package concurrency. The context of the lease that Campaign returns
// replaces etcd's Session.Done.
type Election struct {
	client      *Client
	name        string
	opts        []Option
	campaigning atomic.Bool
	lease       atomic.Pointer[Lease]     // the latest term; nil after Resign
	lead        atomic.Pointer[leadState] // nil before the first Lead
	observeErr  atomic.Pointer[error]
}

// Leader is the leader of an election. The zero value means that there is none.
type Leader struct {
	Holder string
	Token  uint64
	Value  string
}

// NewElection returns an election for the lease name. The options apply to each campaign.
func NewElection(client *Client, name string, opts ...Option) *Election {
	return &Election{client: client, name: name, opts: slices.Clone(opts)}
}

// Campaign waits until this candidate leads, and publishes value, such as its address. The term
// ends with the context of the returned lease. If the candidate already leads, Campaign only
// publishes the value.
//
// Prefer [Election.Lead], which also campaigns again after a loss.
func (e *Election) Campaign(ctx context.Context, value string) (*Lease, error) {
	if err := e.beginCampaign(); err != nil {
		return nil, err
	}
	defer e.campaigning.Store(false)
	o, err := e.options()
	if err = cmp.Or(err, o.rejectWorkOptions()); err != nil {
		return nil, err
	}
	if lease := e.lease.Load(); lease != nil && lease.Held() {
		return lease, lease.SetValue(ctx, value)
	}
	if value != "" {
		o.value = &value
	}
	lease, err := e.client.lock(ctx, e.name, o)
	e.lease.Store(lease)
	return lease, err
}

func (e *Election) beginCampaign() error {
	if !e.campaigning.CompareAndSwap(false, true) {
		return invalid("bad_request", "a campaign for %q is in progress: use one Election for each candidate", e.name)
	}
	return nil
}

func (e *Election) options() (options, error) {
	o, err := e.client.options([]string{e.name}, plus(e.opts, func(o *options) { o.isStandby = true }))
	if err == nil && o.slots != nil {
		err = invalid("bad_request", "an election cannot use a pool: remove WithSlots")
	}
	return o, cmp.Or(err, o.rejectMaxTime())
}

// Proclaim publishes a new value without an election, or returns [ErrNotLeader].
func (e *Election) Proclaim(ctx context.Context, value string) error {
	if lease := e.lease.Load(); lease != nil && lease.Held() {
		return lease.SetValue(ctx, value)
	}
	return ErrNotLeader
}

// Resign ends this candidate's term, as [Lease.Unlock] does. Without a term, it does nothing. To
// withdraw a campaign that still waits, cancel its context. While [Election.Lead] runs, Resign
// only cancels the work. Lead then releases the lease when the work has ended, and campaigns again.
func (e *Election) Resign(ctx context.Context) error {
	if state := e.lead.Load(); state != nil && state.isRunning {
		if state.term != nil {
			state.term.stop(errResigned)
		}
		return nil
	}
	if lease := e.lease.Swap(nil); lease != nil {
		return lease.Unlock(ctx)
	}
	return nil
}

// Leader returns the current leader, or [ErrNoLeader].
func (e *Election) Leader(ctx context.Context) (Leader, error) {
	state, err := e.client.Get(ctx, e.name)
	leader := leaderOf(state)
	if err == nil && leader.Token == 0 {
		err = ErrNoLeader
	}
	return leader, err
}

// Observe sends the current leader, and then each new leader or value. It sends the zero Leader
// when there is none. It may skip intermediate states. The channel closes when ctx ends, the client
// closes, the cluster refuses the read, or every endpoint belongs to another cluster.
// [Election.ObserveErr] then returns why.
func (e *Election) Observe(ctx context.Context) <-chan Leader {
	leaders := make(chan Leader)
	go func() {
		defer close(leaders)
		ctx, cancel := e.client.untilClose(ctx)
		defer cancel()
		var last *Leader
		publish := func(leader Leader) {
			if last == nil || *last != leader {
				select {
				case leaders <- leader:
					last = &leader
				case <-ctx.Done():
				}
			}
		}
		for {
			err := e.follow(ctx, publish)
			canResume := isTransient(err) || problemOf(err).is("compacted", "index_ahead")
			if !canResume || !clock.SleepUntil(ctx, clock.Now()+backoffMin) {
				err = cmp.Or(contextError(ctx), err)
				e.observeErr.Store(&err)
				return
			}
		}
	}()
	return leaders
}

// ObserveErr returns why the channel of [Election.Observe] was closed. With several channels, it
// reports on the most recently closed channel. It returns nil if no channel has closed.
func (e *Election) ObserveErr() error {
	if err := e.observeErr.Load(); err != nil {
		return *err
	}
	return nil
}

// follow reads the leader now and after each change, until an error occurs.
func (e *Election) follow(ctx context.Context, publish func(Leader)) error {
	state, err := e.client.awaitState(ctx, e.name)
	if err != nil {
		return err
	}
	publish(leaderOf(state))
	for event, err := range e.client.Watch(ctx, e.name, state.Revision) {
		if err == nil && event.Revision > state.Revision {
			state, err = e.client.awaitState(ctx, e.name)
		}
		if err != nil {
			return err
		}
		publish(leaderOf(state))
	}
	return nil
}

// leaderOf ignores an unconfirmed grant, whose holder may have died in the queue.
func leaderOf(state State) Leader {
	if held := state.Held; held != nil && held.Confirmed {
		return Leader{Holder: held.Holder, Token: held.Token, Value: held.Value}
	}
	return Leader{}
}
