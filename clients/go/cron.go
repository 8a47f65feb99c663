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

// Schedule runs a job at the times of a cron expression such as "0 3 * * *", in a zone such as
// "Europe/London". Each occurrence runs on one of the callers, as with [Client.OnceFor]. See also
// [WithMaxTime], [WithCatchUp], [WithAttempts] and [WithReportMessages].
//
// When ctx ends or the client closes, Schedule cancels the job, waits for it, releases the leases,
// and returns nil. [WithFinishWithin] delays that cancellation.
//
// Schedule logs an outage, or a run that has failed or panicked, and continues. It fails as
// [Election.Lead] does.
func (c *Client) Schedule(ctx context.Context, name, cron, zone string, job ScheduledJob, opts ...Option) error {
	s := &scheduler{client: c, name: name, job: job, query: c.query("name", name)}
	opts = plus(opts, func(o *options) { o.scheduler = s })
	o, err := c.options([]string{name}, opts)
	switch {
	case err != nil:
		return err
	case job == nil:
		return invalid("bad_request", "Schedule needs a function, but got nil")
	}
	if err := o.validateForSchedule(); err != nil {
		return err
	}
	s.opts = opts
	s.query.Set("cron", cron)
	s.query.Set("zone", zone)
	s.query.Set("repeat", "true")
	s.query.Set("started_ms", fmt.Sprint(time.Now().UnixMilli()))
	if o.catchUp != nil {
		s.query.Set("catch_up_ms", fmt.Sprint(o.catchUp.Milliseconds()))
	}
	if o.attempts != nil {
		s.query.Set("attempts", fmt.Sprint(*o.attempts))
	}
	if o.retryAfter != nil {
		s.query.Set("retry_after_ms", fmt.Sprint(o.retryAfter.Milliseconds()))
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

	registerWarning sync.Once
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
func (s *scheduler) step(ctx context.Context) error {
	endTurn, err := s.client.awaitTurn(ctx)
	if err != nil {
		return err
	}
	defer endTurn()
	if err := s.client.cluster.awaitMember(ctx); err != nil {
		return err
	}
	askedAt := clock.Now()
	read := request{
		path: "/v1/jobs/plan?" + s.query.Encode(), deadline: askedAt + scheduleReadMax,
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
	if step.Register {
		s.register(ctx, step)
	}
	if step.Due != nil {
		return s.run(ctx, step, endTurn)
	}
	endTurn()
	clock.Doze(ctx, askedAt+step.Wait.Duration())
	return nil
}

// run tries the due occurrence once. It returns only an error that must end Schedule.
func (s *scheduler) run(ctx context.Context, step scheduleStep, endTurn func()) error {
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
	// A job can also return the ErrClosed of another client.
	isClose := s.client.working.Err() != nil && workErrorIs(err, ErrClosed)
	isShutdown := isClose || ctx.Err() != nil && workErrorIs(err, ctx.Err())
	if err != nil && err != errSkipped && !isShutdown {
		s.client.log.Warn("tenure: a scheduled run has failed", "job", s.name, "occurrence", result.Key, "error", err)
	}
	return nil
}
