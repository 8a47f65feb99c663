package main

import (
	"context"
	"crypto/tls"
	"iter"
	"log/slog"
	"time"

	"tenure"
)

type (
	ctx     = context.Context
	client  = *tenure.Client
	lease   = *tenure.Lease
	group   = *tenure.Group
	option  = tenure.Option
	events  = iter.Seq2[tenure.Event, error]
	elector = *tenure.Election
)

// The exact signature of every function and method.
var (
	_ func(ctx, tenure.Config) (client, error) = tenure.Connect

	_ func(client) error                                                             = client.Close
	_ func(client, ctx, string, ...option) (lease, error)                            = client.Lock
	_ func(client, ctx, string, ...option) (lease, error)                            = client.TryLock
	_ func(client, ctx, []string, ...option) (group, error)                          = client.LockAll
	_ func(client, ctx, []string, ...option) (group, error)                          = client.TryLockAll
	_ func(client, ctx, string, tenure.Work, ...option) error                        = client.Do
	_ func(client, ctx, string, time.Duration, tenure.Work, ...option) (bool, error) = client.Once
	_ func(client, ctx, string) (tenure.State, error)                                = client.Get
	_ func(client, ctx, string) ([]tenure.State, uint64, error)                      = client.List
	_ func(client, ctx, string, uint64) error                                        = client.Check
	_ func(client, ctx, string, uint64) events                                       = client.Watch
	_ func(client, ctx, string, uint64) events                                       = client.WatchPrefix

	_, _ func(lease) string             = lease.Name, lease.Holder
	_    func(lease) uint64             = lease.Token
	_    func(lease) int                = lease.Slot
	_    func(lease) ctx                = lease.Context
	_    func(lease) bool               = lease.Held
	_    func(lease) error              = lease.Err
	_, _ func(lease) time.Duration      = lease.Remaining, lease.HeldFor
	_, _ func(lease, ctx, string) error = lease.SetValue, lease.Transfer
	_    func(lease, ctx) error         = lease.Unlock

	_ func(group, string) lease = group.Lease
	_ func(group) ctx           = group.Context
	_ func(group, ctx) error    = group.Unlock

	_ func(client, string, ...option) elector   = tenure.NewElection
	_ func(elector, ctx, string) (lease, error) = elector.Campaign
	_ func(elector, ctx, string) error          = elector.Proclaim
	_ func(elector, ctx) error                  = elector.Resign
	_ func(elector, ctx) (tenure.Leader, error) = elector.Leader
	_ func(elector, ctx) <-chan tenure.Leader   = elector.Observe

	_, _ func(time.Duration) option = tenure.WithTTL, tenure.WithTimeout
	_, _ func(string) option        = tenure.WithHolder, tenure.WithValue
	_    func(int) option           = tenure.WithSlots
	_    func() option              = tenure.CountFailures

	_ func(ctx, lease) error            = tenure.Work(nil)
	_ func(tenure.Millis) time.Duration = tenure.Millis.Duration
	_                                   = []interface {
		error
		Is(error) bool
		Unwrap() error
	}{&tenure.Error{}, &tenure.LostError{}}
)

// Every field, with a value of its type.
var (
	text     string
	number   uint64
	flag     bool
	millis   tenure.Millis
	duration time.Duration

	_ = tenure.Config{
		Endpoints: []string{}, Namespace: text, Holder: text, Credential: text, CAFile: text,
		CertFile: text, KeyFile: text, TLS: &tls.Config{}, RequestTimeout: duration, Logger: &slog.Logger{},
	}
	_ = tenure.Leader{Holder: text, Token: number, Value: text}
	_ = tenure.Error{Kind: error(nil), Problem: tenure.Problem{}}
	_ = tenure.LostError{Name: text, Token: number, Why: text}
	_ = tenure.State{
		Name: text, Held: &tenure.Grant{}, Cooldown: &tenure.Cooldown{}, LastEnd: &tenure.End{}, Revision: number,
	}
	_ = tenure.Grant{
		Holder: text, Token: number, Value: text, TTL: millis, Remaining: millis, HeldFor: millis,
		Confirmed: flag, Ending: &text,
	}
	_ = tenure.Cooldown{Remaining: millis, Admitted: text}
	_ = tenure.End{Holder: text, Token: number, Why: text, Reason: text, Ago: millis}
	_ = tenure.Problem{
		Code: text, Message: text, Field: text, Name: text, Holder: text, Token: number, Remaining: millis,
		RetryAfter: millis, End: &tenure.End{}, Revision: number,
	}
	_ = tenure.Event{
		Kind: text, Revision: number, Name: text, Token: number, Holder: text, Value: text,
		Confirmed: flag, Why: text, Reason: text,
	}
	_ = []error{
		tenure.ErrRefused, tenure.ErrInvalid, tenure.ErrUnavailable, tenure.ErrUnknown, tenure.ErrLocked,
		tenure.ErrLost, tenure.ErrReleased, tenure.ErrClosed, tenure.ErrNoLeader, tenure.ErrNotLeader,
	}
)
