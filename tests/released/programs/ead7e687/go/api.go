package main

import (
	"context"
	"time"

	"tenure"
)

type (
	ctx    = context.Context
	client = *tenure.Client
	lease  = *tenure.Lease
	option = tenure.Option
)

// The exact signature of every function and method that the release added.
var (
	_ func(time.Duration) option  = tenure.WithCatchUp
	_ func(time.Duration) option  = tenure.WithMaxTime
	_ func(time.Duration) option  = tenure.WithStopMargin
	_ func(*tenure.Election) bool = (*tenure.Election).Connected

	_ func(client, ctx, string, string, string, tenure.ScheduledJob, ...option) error = client.Schedule
)

// The new types and values.
var (
	_ func(ctx, lease, string, time.Time) error = tenure.ScheduledJob(nil)

	_ = []error{tenure.ErrTimedOut}
	_ = []tenure.Unit{tenure.Minute, tenure.Hour}
)
