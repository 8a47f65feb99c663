package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tenure"
)

var errWork = errors.New("the work has failed, as requested")

// candidate is the state of one request to lead.
type candidate struct {
	election *tenure.Election
	ctx      context.Context
	stop     context.CancelFunc
}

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
	opts := r.options()
	if r.Value != "" {
		opts = append(opts, tenure.WithValue(r.Value))
	}
	ctx, stop := context.WithCancel(context.Background())
	d.leads.Store(r.ID, candidate{tenure.NewElection(d.client, r.Name, opts...), ctx, stop})
}

func (d *driver) lead(r request) (response, error) {
	id := r.Call
	if r.Op == "lead" {
		id = r.ID
	}
	stored, _ := d.leads.Load(id)
	c := stored.(candidate)
	switch r.Op {
	case "stop":
		c.stop()
		return response{}, nil
	case "health":
		health := c.election.Health()
		return response{"healthy": health.Healthy, "leading": health.Leading}, nil
	}
	err := c.election.Lead(c.ctx, r.work)
	if errors.Is(err, errWork) {
		return response{"error": "work"}, nil
	}
	return response{}, err
}

func (r request) work(ctx context.Context, lease *tenure.Lease) error {
	report := func(event string) { write(response{"event": r.ID, event: fmt.Sprint(lease.Token())}) }
	report("started")
	if r.Fail {
		return errWork
	}
	<-ctx.Done()
	report("cancelled")
	time.Sleep(r.Linger.Duration())
	report("stopped")
	return ctx.Err()
}
