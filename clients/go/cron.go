package tenure

// This file runs a job on a schedule. The cluster decides what is due, and when to retry it.
//
//	wait for a hint ──▶ start ──▶ the job runs ──▶ finish
//	      ▲               │ refused                  │
//	      └───────────────┴──────────────────────────┘

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"tenure/internal/clock"
)

// ScheduledJob is a [Job] that also gets the scheduled time of its occurrence, in UTC.
type ScheduledJob func(ctx context.Context, lease *Lease, key string, scheduledAt time.Time) error

// Schedule runs a job at the times of an expression such as "0 3 * * *" or "@every 90m", in a zone
// such as "Europe/London". Each occurrence runs on one of the callers, as with [Client.OnceFor], and
// gets four attempts. See also [WithMaxTime], [WithCatchUp], [WithAttempts] and [WithReportMessages].
//
// When ctx ends or the client closes, a running job gets 20 s to finish; see [WithFinishWithin].
// Schedule then cancels the job, waits for it, releases the leases, and returns nil.
//
// Schedule logs an outage, or a run that has failed or panicked, and continues. It fails as
// [Election.Lead] does.
func (c *Client) Schedule(ctx context.Context, name, cron, zone string, job ScheduledJob, opts ...Option) error {
	defaults := func(o *options) { o.isSchedule, o.isService, o.finishWithin = true, true, finishWithinDefault }
	o, err := c.options([]string{name}, append([]Option{defaults}, opts...))
	if err = cmp.Or(err, o.validateForSchedule(), c.rejectNested(ctx, name, o)); err != nil {
		return err
	}
	if job == nil {
		return invalid("bad_request", "Schedule needs a function, but got nil")
	}
	s := &scheduler{runner: c.newRunner(name, o), job: job, due: make(chan string, 1), failure: make(chan error, 1)}
	s.spec.Repeat, s.spec.Cron, s.spec.Zone = true, &cron, &zone
	if o.countFailures {
		s.spec.Attempts = new(1)
	}
	c.cluster.sharers.Add(1)
	defer c.cluster.sharers.Add(-1)
	waiting, cancel := endingWith(ctx, c.working, ErrClosed)
	defer cancel()
	leave := c.subscribe(s)
	defer leave()
	context.AfterFunc(waiting, leave) // Other processes get the hints while the last run finishes.
	for err == nil {
		select {
		case <-waiting.Done():
			return nil
		case err = <-s.failure:
		case key := <-s.due:
			err = s.try(ctx, waiting, key)
		}
	}
	return err
}

// scheduler is one call of Schedule.
type scheduler struct {
	*runner
	job     ScheduledJob
	due     chan string // has the newest hinted key that has not been tried
	failure chan error  // receives the error that ends the call
}

// hint never blocks. Only one goroutine calls it at a time.
func (s *scheduler) hint(key string, warnings []string) {
	for _, warning := range warnings {
		go s.client.log.Warn("tenure: "+warning, "job", s.spec.Name)
	}
	if key != "" {
		s.dropHint()
		offer(s.due, key)
	}
}

func (s *scheduler) dropHint() {
	select {
	case <-s.due:
	default:
	}
}

// try makes at most one attempt. It returns only an error that must end Schedule. ctx ends with
// caller, or when Close begins.
func (s *scheduler) try(caller, ctx context.Context, key string) error {
	var run *jobRun
	var response started
	err := s.client.startTurns.take(ctx, func() (err error) {
		run, response, err = s.start(ctx, key, clock.Never)
		return err
	})
	switch {
	case run != nil:
		s.dropHint()
		s.execute(caller, run, time.UnixMilli(response.ScheduledAt).UTC())
		// The cluster must know the result before it judges the next start.
		select {
		case <-run.finished:
		case <-ctx.Done():
		}
	case ctx.Err() != nil || errors.Is(err, ErrClosed) || s.client.checkVersion(err):
	case fatalError(err) != nil:
		return fatalError(err)
	case err != nil:
		s.warnOnce(key, problemOf(err).Code, "a scheduled run has not started", "error", err)
	default:
		clock.SleepUntil(ctx, clock.Now()+response.Wait.Duration())
	}
	return nil
}

func (s *scheduler) execute(ctx context.Context, run *jobRun, scheduledAt time.Time) {
	_, err := run.execute(ctx, func(ctx context.Context, lease *Lease, key string) error {
		return s.job(ctx, lease, key, scheduledAt)
	})
	// A job can also return the ErrClosed of another client.
	isClose := s.client.working.Err() != nil && workErrorIs(err, ErrClosed)
	isShutdown := isClose || ctx.Err() != nil && workErrorIs(err, ctx.Err())
	if err != nil && !isShutdown {
		s.client.log.Warn("tenure: a scheduled run has failed", "job", s.spec.Name, "occurrence", run.key, "error", err)
	}
}

// turns limits how many calls run at a time. Thousands of jobs can be due at once, and must leave
// connections and processor time for the extends.
type turns chan struct{}

func (t turns) take(ctx context.Context, call func() error) error {
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return call()
	case <-ctx.Done():
		return &Error{Kind: ErrUnavailable, cause: contextError(ctx)}
	}
}

// scheduleOptions has the options that every call but Schedule rejects.
type scheduleOptions struct {
	attempts        *int
	retryAfter      *time.Duration
	finishWithin    time.Duration
	reportsMessages bool
}

// WithCatchUp makes [Client.Schedule] run the latest missed occurrence only if it is at most this
// old. The default is one hour.
func WithCatchUp(d time.Duration) Option { return func(o *options) { o.catchUp = &d } }

// WithAttempts makes [Client.Schedule] retry an occurrence until n attempts have failed or timed
// out, on all replicas together. The default is 4. The option excludes [AtMostOnce] and
// [CountFailures], which never retry a failure.
func WithAttempts(n int) Option { return func(o *options) { o.attempts = &n } }

// WithRetryAfter sets the first pause between the attempts of an occurrence. The default is 10 s.
// The pause doubles after each failure, and the retries end at the next scheduled time.
func WithRetryAfter(d time.Duration) Option { return func(o *options) { o.retryAfter = &d } }

// WithFinishWithin lets a running job continue for this long after the context of [Client.Schedule]
// has ended, or [Client.Close] has begun. A job that returns in that time keeps its own result. The
// job's context has the values of the caller's, but not its deadline. The option does not delay the
// cancellation by a lost lease or by [WithMaxTime]. The default is 20 s.
func WithFinishWithin(d time.Duration) Option { return func(o *options) { o.finishWithin = d } }

// WithReportMessages makes [Client.Schedule] show the message of a job's error or panic to all readers
// and to the cluster's webhook. It can hold secrets, so by default only those who may run the job see it.
func WithReportMessages() Option { return func(o *options) { o.reportsMessages = true } }

func (o options) validateForSchedule() error {
	switch {
	case o.slots != nil || o.remember != nil || o.timeout != clock.Never:
		return invalid("bad_request", "Schedule cannot use WithSlots, WithRemember or WithTimeout: to limit a run, use WithMaxTime")
	case o.catchUp != nil && *o.catchUp < 0:
		return invalid("bad_request", "WithCatchUp(%v) is negative: use 0 or more", *o.catchUp)
	case o.attempts != nil && (*o.attempts < 1 || *o.attempts > math.MaxInt32):
		return invalid("bad_request", "WithAttempts(%d) is out of range: use 1 to %d", *o.attempts, math.MaxInt32)
	case o.attempts != nil && (o.atMostOnce || o.countFailures):
		return invalid("bad_request", "WithAttempts repeats a failed run, but AtMostOnce and CountFailures forbid that: remove one")
	case o.retryAfter != nil && *o.retryAfter != 0 && *o.retryAfter < time.Millisecond:
		return invalid("bad_request", "WithRetryAfter(%v) is out of range: use 0, or at least 1ms, as in 10*time.Second", *o.retryAfter)
	case o.finishWithin != 0 && o.finishWithin < time.Millisecond:
		return invalid("bad_request", "WithFinishWithin(%v) is out of range: use 0, or at least 1ms, as in 20*time.Second", o.finishWithin)
	default:
		return nil
	}
}
