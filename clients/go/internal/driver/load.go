package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"tenure"
)

// fanOut runs r.Count workers at once, each with its own lease, and reports how each one ends.
func (r request) fanOut(worker func(name string) error) response {
	var workers sync.WaitGroup
	for number := range r.Count {
		workers.Go(func() {
			name := fmt.Sprintf("%s/%d", r.Name, number)
			if err := worker(name); err != nil {
				write(response{"event": r.ID, "failed": err.Error()})
			} else {
				write(response{"event": r.ID, "finished": name})
			}
		})
	}
	workers.Wait()
	return response{}
}

func (d *driver) cycles(ctx context.Context, r request) response {
	work := func(context.Context, *tenure.Lease) error { return nil }
	return r.fanOut(func(name string) error {
		for range r.Rounds {
			if err := d.client.Do(ctx, name, work, r.options()...); err != nil {
				return err
			}
		}
		return nil
	})
}

func (d *driver) schedules(ctx context.Context, r request) response {
	job := func(_ context.Context, lease *tenure.Lease, _ string, _ time.Time) error {
		r.report("started", lease)
		if r.Fail {
			return r.failure()
		}
		return nil
	}
	return r.fanOut(func(name string) error {
		return d.client.Schedule(ctx, name, r.Cron, "UTC", job, r.options()...)
	})
}
