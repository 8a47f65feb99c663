package tenure

// This file runs a job on a schedule. The cluster computes the times, so it has no calendar code.

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"tenure/internal/clock"
)

// ScheduledJob is a [Job] that also gets the scheduled time of its occurrence, in UTC.
type ScheduledJob func(ctx context.Context, lease *Lease, key string, scheduledAt time.Time) error

// scheduleStep is the cluster's instruction to run an occurrence, or else to sleep.
type scheduleStep struct {
	Cron string `json:"cron"`
	Zone string `json:"zone"`
	Due  *struct {
		Key         string `json:"key"`
		ScheduledAt int64  `json:"scheduled_at_ms"`
	} `json:"due"`
	Remember Millis   `json:"remember_ms"`
	Timeout  Millis   `json:"timeout_ms"`
	Wait     Millis   `json:"wait_ms"`
	After    int64    `json:"after_ms"`
	Warnings []string `json:"warnings"`
}

// Schedule runs a job at the times of a cron expression such as "0 3 * * *", in a zone such as
// "Europe/London". Each occurrence runs on one of the callers, as with [Client.OnceFor]. The default
// stop margin is a fifth of the ttl. See also [WithMaxTime] and [WithCatchUp].
//
// When ctx ends or the client closes, Schedule cancels the job, waits for it, releases the leases,
// and returns nil. It logs a failed run or an outage, and continues. It does not recover a panic.
// It fails as [Election.Lead] does, and with [ErrRefused] below cluster version 10.
func (c *Client) Schedule(ctx context.Context, name, cron, zone string, job ScheduledJob, opts ...Option) error {
	o, err := c.options([]string{name}, opts)
	switch {
	case err != nil:
		return err
	case job == nil:
		return invalid("bad_request", "Schedule needs a function, but got nil")
	case o.slots != nil || o.remember != nil || o.timeout != clock.Never:
		return invalid("bad_request", "Schedule cannot use WithSlots, WithRemember or WithTimeout: to limit a run, use WithMaxTime")
	case o.catchUp != nil && *o.catchUp < 0:
		return invalid("bad_request", "WithCatchUp(%v) is negative: use 0 or more", *o.catchUp)
	}
	s := scheduler{client: c, name: name, job: job, query: c.query("name", name)}
	s.opts = append([]Option{WithStopMargin(o.ttl / 5)}, opts...)
	s.query.Set("cron", cron)
	s.query.Set("zone", zone)
	s.query.Set("repeat", "true")
	s.query.Set("started_ms", fmt.Sprint(time.Now().UnixMilli()))
	if o.catchUp != nil {
		s.query.Set("catch_up_ms", fmt.Sprint(o.catchUp.Milliseconds()))
	}
	ctx, cancel := endingWith(ctx, c.working, ErrClosed)
	defer cancel()
	for {
		switch err := s.step(ctx); {
		case ctx.Err() != nil || errors.Is(err, ErrClosed):
			return nil
		case fatalError(err) != nil:
			return fatalError(err)
		case err != nil:
			c.log.Warn("tenure: cannot read the schedule; still trying", "job", name, "error", err)
			clock.SleepUntil(ctx, clock.Now()+schedulePause)
		}
	}
}

// scheduler is one call of Schedule.
type scheduler struct {
	client *Client
	name   string
	job    ScheduledJob
	opts   []Option
	query  url.Values // of the next request
}

// awaitTurn limits how many schedules start at once. Otherwise thousands would each take a marker,
// and the extends of those would leave no time to finish a run. endTurn can be called repeatedly.
func (c *Client) awaitTurn(ctx context.Context) (endTurn func(), _ error) {
	select {
	case c.scheduleTurns <- struct{}{}:
		return sync.OnceFunc(func() { <-c.scheduleTurns }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// step asks the cluster what to do, and does it.
func (s scheduler) step(ctx context.Context) error {
	endTurn, err := s.client.awaitTurn(ctx)
	if err != nil {
		return err
	}
	defer endTurn()
	// This read waits through an outage.
	forever := options{timeout: clock.Never, waitEnd: clock.Never, isService: true}
	if _, err := s.client.requireVersion(ctx, forever, schedulesVersion); err != nil {
		return err
	}
	askedAt := clock.Now()
	read := request{
		path: "/v1/schedule?" + s.query.Encode(), deadline: askedAt + scheduleReadMax,
		sendsDate: true, waits: true, triesAllMembers: true,
	}
	var step scheduleStep
	if err := s.client.fetchWith(ctx, read, &step); err != nil {
		return err
	}
	s.query.Set("after_ms", fmt.Sprint(step.After))
	for _, warning := range step.Warnings {
		s.client.log.Warn("tenure: "+warning, "job", s.name)
	}
	if step.Due != nil {
		return s.run(ctx, step, endTurn)
	}
	endTurn()
	clock.Doze(ctx, askedAt+step.Wait.Duration())
	return nil
}

// run tries the due occurrence once. It returns only an error that must end Schedule.
func (s scheduler) run(ctx context.Context, step scheduleStep, endTurn func()) error {
	// A run that waits for another replica must not delay the other schedules.
	turn, cancel := clock.WithRunningTimeout(ctx, turnMax, nil)
	defer cancel()
	context.AfterFunc(turn, endTurn)
	job := func(ctx context.Context, lease *Lease, key string) error {
		cancel()
		return s.job(ctx, lease, key, time.UnixMilli(step.Due.ScheduledAt).UTC())
	}
	opts := append([]Option{
		WithRemember(step.Remember.Duration()),
		WithTimeout(step.Timeout.Duration()),
		func(o *options) { o.cron, o.zone, o.isService = step.Cron, step.Zone, true },
	}, s.opts...)
	result, err := s.client.OnceFor(ctx, s.name, step.Due.Key, job, opts...)
	if !result.Ran && fatalError(err) != nil {
		return err
	}
	isShutdown := ctx.Err() != nil && errors.Is(err, ctx.Err()) || errors.Is(err, ErrClosed)
	if err != nil && !isShutdown {
		s.client.log.Warn("tenure: a scheduled run has failed", "job", s.name, "occurrence", result.Key, "error", err)
	}
	return nil
}
