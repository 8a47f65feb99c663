package tenure

// This file ends a grant in the cluster, after belief in it has ended.

import (
	"cmp"
	"context"
	"errors"
	"time"

	"tenure/internal/clock"
)

// handover says how the holder gives up a grant. The zero value is a plain release.
type handover struct {
	successor string
	cooldown  time.Duration // counts from the release

	// caller is set if the cooldown records a job's run. The result then waits through an outage,
	// until this context ends.
	caller context.Context

	// after is set if the loss of a marker has ended belief. The release waits until it is closed.
	after <-chan struct{}
}

// handOver releases or transfers the grant, and sets the lease's result.
func (l *Lease) handOver() {
	c := l.claimant
	if l.handover.after != nil {
		select {
		case <-l.handover.after:
		case <-c.client.open.Done():
		}
	} else if problemOf(l.Err()).isGone() {
		return
	}
	r := &releaser{claimant: c, how: l.handover}
	var err error
	switch {
	case l.handover.successor != "":
		transfer := c.grantRequest(pathTransfer)
		transfer.body.To = l.handover.successor
		_, err = c.send(c.client.cleanup, transfer)
	case l.handover.caller != nil:
		err = r.persist(l.handover.caller)
	default:
		err = r.try(c.client.cleanup)
	}
	isGone := problemOf(err).isGone()
	if l.result = cmp.Or(r.refusal, err); isGone && errors.Is(err, ErrRefused) {
		l.result = l.lostBy(err)
	}
	close(l.settled)
	if err != nil && !isGone {
		c.client.schedule(clock.Now(), func() { c.insist(func() error { return r.try(c.client.cleanup) }) })
	}
}

// releaser releases one grant. Every repeat keeps the cooldown, unless the cluster has refused it.
type releaser struct {
	claimant *claimant
	how      handover
	refusal  error // of the cooldown
}

// try makes one call, and a second one without the cooldown if the cluster refuses that.
func (r *releaser) try(ctx context.Context) error {
	c := r.claimant
	_, err := c.send(ctx, c.releaseRequest(r.how.cooldown))
	problem := problemOf(err)
	if r.how.cooldown == 0 || !problem.isRefusal() || problem.isGone() || problem.is("unauthenticated") {
		return err
	}
	// The grant still exists, and would block the lease for its ttl.
	r.refusal, r.how = err, handover{}
	c.client.log.Warn("tenure: releasing a lease without its cooldown", "lease", c.grant.Name, "error", err)
	return c.release()
}

// persist repeats the release until the cluster decides it, or the cooldown would be over. The lease
// clock stands still in an outage, so the grant can outlast belief by any time. The first call is
// made even if ctx has ended.
func (r *releaser) persist(ctx context.Context) error {
	client := r.claimant.client
	ctx, cancel := client.untilClose(ctx)
	defer cancel()
	end := clock.Now() + r.how.cooldown
	err := r.try(client.cleanup)
	var doubt error // of the latest call that may have taken effect
	for isUndecided(err) && r.refusal == nil && clock.Now() < end && client.cluster.otherCluster() == nil {
		if errors.Is(err, ErrUnknown) {
			doubt = err
		}
		if !clock.SleepUntil(ctx, clock.Now()+min(r.claimant.ttl/8, backoffMin)) {
			break
		}
		client.cluster.reportOutage(err)
		err = r.try(ctx)
	}
	if err == nil || doubt == nil {
		return err
	}
	switch ended := problemOf(err).End; {
	case ended == nil || ended.Token != r.claimant.grant.Token:
		return doubt
	case ended.Why == "released":
		return nil
	default:
		return err
	}
}
