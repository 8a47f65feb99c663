package tenure

// This file has the requests with which a scheduler learns what to run.

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"tenure/internal/clock"
)

// errSkipped ends a scheduled run that has nothing to do here. It is not a failure.
var errSkipped = errors.New("tenure: the occurrence runs elsewhere, or may not start now")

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
	Register bool     `json:"register"`
}

// register tells the cluster the job's schedule. After a failure, the next plan asks for it again.
func (s *scheduler) register(ctx context.Context, step scheduleStep) {
	_, _, err := s.client.cluster.send(ctx, request{
		path: pathRegisterJob, deadline: s.client.deadline(), sendsDate: true,
		body: &command{Namespace: s.client.namespace, Name: s.name, Cron: step.Cron, Zone: step.Zone},
	})
	if err != nil && ctx.Err() == nil {
		s.registerWarning.Do(func() {
			s.client.log.Warn("tenure: cannot register a job; it still runs, but `tenure jobs` may not show it",
				"job", s.name, "error", err)
		})
	}
}

// askToStart returns nil if a run that holds both leases may start.
func (r *jobRun) askToStart(ctx context.Context) error {
	if r.scheduler == nil {
		return nil
	}
	ctx, cancel := whileHeld(ctx, r.lease)
	defer cancel()
	query := maps.Clone(r.scheduler.query)
	query.Set("key", r.key)
	read := request{
		path: "/v1/jobs/may-start?" + query.Encode(), deadline: clock.Now() + verdictWaitMax,
		sendsDate: true, waits: true, triesAllMembers: true,
	}
	var response struct{ Verdict string }
	switch err := r.client.fetchWith(ctx, read, &response); {
	case err != nil && ctx.Err() != nil:
		return err
	case err != nil:
		// Use %v instead of %w: the next plan shows whether a refusal must end Schedule.
		return fmt.Errorf("tenure: the job has not started, because the cluster has not said whether it may: %v", err)
	case response.Verdict != "start":
		return errSkipped
	default:
		return nil
	}
}
