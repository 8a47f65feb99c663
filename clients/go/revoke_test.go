package tenure_test

import (
	"testing"
	"time"

	"tenure"
)

func TestRevokeIsAnnouncedWhileTheLeaseIsHeld(t *testing.T) {
	f := setUp(t)
	group := must(f.LockAll(ctx, []string{"a", "b"}, longTTL))
	lease := group.Lease("a")
	check(f.Revoke(ctx, "a", lease.Token(), tenure.RevokeOptions{}))
	is(t, lease.SetValue(ctx, "an extend"), tenure.ErrRefused)
	receive(t, lease.Ending())
	receive(t, group.Ending())
	check(group.Context().Err())
	check(group.Unlock(ctx))
	receive(t, group.Lease("b").Ending())
	is(t, f.Revoke(ctx, "a", lease.Token(), tenure.RevokeOptions{}), tenure.ErrRefused)
}

func TestQueueHistoryAndCooldown(t *testing.T) {
	f := setUp(t)
	first := must(f.Lock(ctx, "a", longTTL))
	next := async(func() *tenure.Lease { return must(f.Lock(ctx, "a", longTTL, tenure.WithHolder("next"))) })
	f.awaitWaiters("a", 1)
	waiter := must(f.Queue(ctx, "a")).Waiters[0]
	equal(t, waiter, tenure.Waiter{Holder: "next", Connected: true, Waited: waiter.Waited, Exact: true})
	check(f.Revoke(ctx, "a", first.Token(), tenure.RevokeOptions{Now: true, Reason: "stuck"}))
	is(t, first.SetValue(ctx, "an extend"), tenure.ErrLost)
	equal(t, first.RevokeReason(), "stuck")

	second := receive(t, next)
	is(t, second.UnlockWithCooldown(ctx, 60), tenure.ErrInvalid)
	check(second.UnlockWithCooldown(ctx, time.Hour))
	equal(t, as[*tenure.Error](t, failure(f.TryLock(ctx, "a"))).Code, "cooldown")
	ends := must(f.History(ctx, "a"))
	equal(t, ends[0].Token, second.Token())
	equal(t, ends[0].Why+" "+ends[len(ends)-1].Reason, "released stuck")
}
