package main

import (
	"context"
	"time"

	"tenure"
)

type (
	ctx        = context.Context
	client     = *tenure.Client
	lease      = *tenure.Lease
	option     = tenure.Option
	elector    = *tenure.Election
	occurrence = tenure.Occurrence
)

// The exact signature of every function and method that the release added.
var (
	_ func(tenure.Config) (client, error)          = tenure.Open
	_ func(tenure.Unit, time.Time) (string, error) = tenure.OccurrenceKey
	_ func(time.Duration) tenure.Unit              = tenure.Every
	_ func(time.Duration) option                   = tenure.WithRemember
	_ func() option                                = tenure.AtMostOnce

	_ func(client, ctx, string, tenure.Unit, tenure.Job, ...option) (occurrence, error) = client.OnceEach
	_ func(client, ctx, string, string, tenure.Job, ...option) (occurrence, error)      = client.OnceFor

	_ func(client, ctx, string) ([]tenure.End, error)               = client.History
	_ func(client, ctx, string) (tenure.Queue, error)               = client.Queue
	_ func(client, ctx, string, uint64, tenure.RevokeOptions) error = client.Revoke

	_ func(elector) tenure.Health           = elector.Health
	_ func(elector, ctx, tenure.Work) error = elector.Lead
	_ func(elector) error                   = elector.ObserveErr

	_ func(lease) <-chan struct{}           = lease.Ending
	_ func(lease) string                    = lease.RevokeReason
	_ func(lease, ctx, time.Duration) error = lease.UnlockWithCooldown
	_ func(*tenure.Group) <-chan struct{}   = (*tenure.Group).Ending
)

// The new values, and the fields of the new types.
var (
	_ = []error{tenure.ErrOtherCluster, tenure.ErrRevoked}
	_ = []tenure.Unit{tenure.Day, tenure.Week, tenure.Month, "15m"}
	_ = tenure.Health{Healthy: true, Leading: true, Reason: ""}
	_ = tenure.HeldSlot{Slot: int(0), Holder: "", Token: uint64(0)}
	_ = tenure.Occurrence{Key: "", Ran: true, DoneBy: "", DoneAgo: time.Second}
	_ = tenure.Pool{Slots: int(0), Held: []tenure.HeldSlot{}, Waiters: []tenure.Waiter{}, Total: int(0)}
	_ = tenure.Queue{Waiters: []tenure.Waiter{}, Total: int(0), Pool: &tenure.Pool{}}
	_ = tenure.RevokeOptions{Reason: "", Now: true}
	_ = tenure.Waiter{Holder: "", Connected: true, Waited: tenure.Millis(0), Exact: true}
)
