package main

import (
	"context"
	"time"

	"tenure"
)

type (
	ctx    = context.Context
	lease  = *tenure.Lease
	option = tenure.Option
)

// The exact signature of every function that the release added. kit_test.go has those of the kit.
var (
	_ func(int) option           = tenure.WithAttempts
	_ func(time.Duration) option = tenure.WithFinishWithin
	_ func() option              = tenure.WithReportMessages
	_ func(time.Duration) option = tenure.WithRestartAfter
	_ func(time.Duration) option = tenure.WithRetryAfter
)
