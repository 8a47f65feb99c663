package tenure

// This file has the parts of package tenuretest that need this package's private fields.

import (
	"context"
	"log/slog"
	"net/url"

	"tenure/internal/clock"
	"tenure/internal/kit"
)

func init() {
	kit.Open = func(endpoint string) any {
		m := newMember(&url.URL{Scheme: "http", Host: endpoint}, "", nil)
		return newClient(newCluster([]*member{m}, slog.Default()))
	}
	kit.NewLease = func(name string, token uint64) (any, func(), func(string)) {
		l := newFakeLease(name, token)
		return l, func() { l.noteEnd(&End{Token: token, Why: "revoked"}) }, l.noteRevoke
	}
	kit.NewGroup = func(leases any) any { return newGroup(context.Background(), leases.(map[string]*Lease)) }
}

func newFakeLease(name string, token uint64) *Lease {
	holder := "tenuretest"
	c := &claimant{
		options: options{holder: &holder}, client: &Client{open: context.Background()},
		grant: reply{Name: name, Token: token},
	}
	l := newLease(context.Background(), c, belief{safeUntil: clock.Now() + ttlMax})
	close(l.settled)
	context.AfterFunc(l.ctx, l.cancelDependents)
	return l
}

func (l *Lease) isFake() bool { return l.claimant.client.cluster == nil }
