package tenure

import (
	"cmp"
	"context"
	"fmt"

	"tenure/internal/clock"
)

// RevokeOptions changes how [Client.Revoke] ends a grant.
type RevokeOptions struct {
	// Reason is a text of up to 256 bytes for the holder and the history.
	Reason string
	// Now ends the grant at once, although its holder may still believe in it.
	Now bool
}

// Revoke takes the grant with this token away from its holder. The grant can no longer be extended,
// and ends at its deadline or when the holder releases it. [Client.Get] returns the token.
func (c *Client) Revoke(ctx context.Context, name string, token uint64, opts RevokeOptions) error {
	if err := c.checkNames(name); err != nil {
		return err
	}
	if token == 0 {
		return invalid("bad_request", "no grant has the token 0: read the token of %q with Get", name)
	}
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	body := &command{Namespace: c.namespace, Name: name, Token: token, Why: opts.Reason, Now: opts.Now}
	_, _, err := c.cluster.send(ctx, request{path: pathRevoke, deadline: c.deadline(), body: body})
	return err
}

// Ending returns a channel that is closed when the client learns that the lease was revoked. The
// lease is then still held for [Lease.Remaining]: finish the work, and unlock. The channel is also
// closed when the lease ends in any other way. A [Work] or a [Job] needs only its context, which is
// also cancelled at a revoke.
func (l *Lease) Ending() <-chan struct{} {
	_ = l.Err() // This reads the clock.
	return l.ending.Done()
}

// RevokeReason returns the operator's reason for a revoke, or "" if the client does not have it. The
// client has it in the work of [Election.Lead] and [Client.Shards], and after a revoke with Now.
// Otherwise read [Grant.Ending].
func (l *Lease) RevokeReason() string {
	if end := problemOf(l.Err()).End; end != nil && end.Token == l.Token() {
		return end.Reason
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reason
}

// isEnding reports whether the lease has ended, or was revoked and is about to end.
func (l *Lease) isEnding() bool { return isClosed(l.Ending()) }

func (l *Lease) noteRevoke(reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reason = cmp.Or(reason, l.reason)
	if l.ending.Err() == nil {
		cause := ErrRevoked
		if l.reason != "" {
			cause = fmt.Errorf("%w: %s", cause, l.reason)
		}
		go l.report("a lease is ending", cause) // A blocked log must not delay the notice.
	}
	l.announce(ErrRevoked)
}

// noteEnd ends belief in a grant that the cluster has ended. end can be nil.
func (l *Lease) noteEnd(end *End) {
	problem := Problem{Code: "lost", Message: "the cluster has ended the grant", End: end}
	_ = l.end(l.lostBy(&Error{Kind: ErrRefused, Problem: problem}), handover{})
}

// keepWatching calls follow again and again, to learn of a revoke before the next extend does. The
// extends remain the safeguard, so a failure here only delays the notice.
func keepWatching(ctx context.Context, follow func(context.Context) error) {
	for pause := backoffMin; ; pause = min(2*pause, campaignPauseMax) {
		start := clock.Now()
		err := follow(ctx)
		if clock.Now()-start > campaignPauseMax {
			pause = backoffMin // A proxy may close every idle stream.
		}
		if problemOf(err).is("forbidden") || !clock.SleepUntil(ctx, clock.Now()+pause) {
			return
		}
	}
}

func (l *Lease) followGrant(ctx context.Context) error {
	client := l.claimant.client
	state, err := client.awaitState(ctx, l.Name())
	switch {
	case err != nil:
		return err
	case state.Held == nil || state.Held.Token != l.Token():
		l.noteEnd(state.LastEnd)
		return nil
	case state.Held.Ending != nil:
		l.noteRevoke(*state.Held.Ending)
	}
	return client.watchOnce(ctx, client.query("name", l.Name()), state.Revision, l.noteEvent)
}

func (l *Lease) noteEvent(event Event) {
	switch {
	case event.Token != l.Token():
	case event.Kind == "ending":
		l.noteRevoke(event.Reason)
	case event.Kind == "ended":
		l.noteEnd(&End{Holder: event.Holder, Token: event.Token, Why: event.Why, Reason: event.Reason})
	}
}
