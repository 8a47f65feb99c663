package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tenure"
)

var errWork = errors.New("the work has failed, as requested")

func (d *driver) elect(ctx context.Context, r request, g guard) (response, error) {
	election := tenure.NewElection(d.client, r.Name, r.options()...)
	switch r.Op {
	case "campaign":
		lease, err := election.Campaign(ctx, r.Value)
		if err != nil {
			return nil, err
		}
		return d.keep(r, guard{lease: lease, release: lease.Unlock, election: election}), nil
	case "proclaim":
		return response{}, g.election.Proclaim(ctx, r.Value)
	case "resign":
		return response{}, g.election.Resign(ctx)
	case "leader":
		leader, err := election.Leader(ctx)
		if errors.Is(err, tenure.ErrNoLeader) {
			err = nil
		}
		return response{"leader": describeLeader(leader)}, err
	default:
		for leader := range election.Observe(ctx) {
			write(response{"event": r.ID, "leader": describeLeader(leader)})
		}
		return nil, election.ObserveErr()
	}
}

func describeLeader(leader tenure.Leader) response {
	if leader == (tenure.Leader{}) {
		return nil
	}
	return response{"holder": leader.Holder, "token": fmt.Sprint(leader.Token), "value": leader.Value}
}

// prepareLead runs before the next request is read, because that can refer to this one.
func (d *driver) prepareLead(r request) {
	d.leads.Store(r.ID, tenure.NewElection(d.client, r.Name, r.options()...))
}

func (d *driver) election(id int) *tenure.Election {
	stored, _ := d.leads.Load(id)
	return stored.(*tenure.Election)
}

func (d *driver) lead(ctx context.Context, r request) (response, error) {
	return orUsage(response{}, d.election(r.ID).Lead(ctx, r.work))
}

func (d *driver) health(r request) response {
	if r.Call == nil {
		return response{"healthy": d.client.Health().Healthy}
	}
	election := d.election(*r.Call)
	health := election.Health()
	return response{"healthy": health.Healthy, "leading": health.Leading, "connected": election.Connected()}
}

// failure is the end of a work that must fail.
func (r request) failure() error {
	if r.Panic {
		panic(errWork)
	}
	return errWork
}

func (r request) work(ctx context.Context, lease *tenure.Lease) error {
	r.report("started", lease)
	if r.Fail {
		return r.failure()
	}
	if r.Returns {
		return nil
	}
	<-ctx.Done()
	r.linger(lease)
	if r.Op == "with_lock" {
		return nil // The library must fail the call by itself.
	}
	return ctx.Err()
}

func (r request) shardWork(ctx context.Context, lease *tenure.Lease) error {
	if r.FailSlot == nil || *r.FailSlot != lease.Slot() {
		return r.work(ctx, lease)
	}
	r.report("started", lease)
	r.report("stopped", lease)
	return r.failure()
}

// linger is the end of a cancelled work or job.
func (r request) linger(lease *tenure.Lease) {
	r.report("cancelled", lease)
	if r.Linger != nil {
		time.Sleep(r.Linger.Duration())
	}
	r.report("stopped", lease)
}

func (r request) report(event string, lease *tenure.Lease) {
	line := response{"event": r.ID, event: fmt.Sprint(lease.Token())}
	if r.Op == "shards" {
		line["slot"] = lease.Slot()
		line["at_ms"] = float64(time.Now().UnixMicro()) / 1000
	}
	write(line)
}
