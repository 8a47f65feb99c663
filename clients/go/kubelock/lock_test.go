package kubelock_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"tenure"
	"tenure/kubelock"
)

func TestOneOfSeveralLeadsBeyondTheLeaseDuration(t *testing.T) {
	r := newRig(t)
	var all []*candidate
	for _, identity := range []string{"a", "b", "c", "d"} {
		all = append(all, r.start(settings{identity: identity}))
	}
	r.await("a leader", func() bool { return slices.ContainsFunc(all, (*candidate).hasLed) })
	leader := all[slices.IndexFunc(all, (*candidate).hasLed)]
	lease := leader.lock.Lease()
	r.await("a long term", func() bool { return !lease.Held() || lease.HeldFor() > leaseDuration*5/4 })
	r.check(lease.Err())
	for _, c := range all {
		if c.hasLed() != (c == leader) || c.GetLeader() != lease.Holder() || c.stopped.Load() {
			t.Errorf("%s: has led %v, sees %q, stopped %v", c.lock.Identity(), c.hasLed(), c.GetLeader(), c.stopped.Load())
		}
	}
}

func TestCancelReleases(t *testing.T) {
	r := newRig(t)
	old := r.startLeader(settings{identity: "a"})
	next := r.startFollower("b", old)
	old.cancel()
	r.await("the old leader to stop", old.stopped.Load)
	if err := old.lock.Lease().Err(); !errors.Is(err, tenure.ErrReleased) {
		t.Fatalf("the lease's error is %v after the elector has returned", err)
	}
	r.awaitHandover(old, next)
	r.expectEnd("released")
}

func TestLeaseEndsAfterCancelWithoutRelease(t *testing.T) {
	r := newRig(t)
	old := r.startLeader(settings{identity: "a", keepsLease: true})
	next := r.startFollower("b", old)
	old.cancel()
	r.await("the old leader to stop", old.stopped.Load)
	r.check(old.lock.Lease().Err())
	r.awaitHandover(old, next)
}

func TestKilledLeaderIsReplaced(t *testing.T) { replaceProcess(newRig(t), "b", "a") }

func TestProcessWithOurIdentityKeepsItsLease(t *testing.T) {
	replaceProcess(newRig(t), "a", "tenure:a")
}

func TestExampleReleasesAtSIGTERM(t *testing.T) {
	r := newRig(t)
	process := r.startExample()
	r.check(process.Process.Signal(syscall.SIGTERM))
	r.check(process.Wait())
	r.await("the end of the grant", func() bool { return r.state().Held == nil })
	r.expectEnd("released")
}

func TestExampleExitsWhileItsRevokedLeaseStillStands(t *testing.T) {
	r := newRig(t)
	process := r.startExample()
	r.revoke()
	if err := process.Wait(); process.ProcessState.ExitCode() != 1 {
		t.Fatalf("the example has ended with %v", err)
	}
	// client-go notices a revoke only when 5 s or less are left.
	if held := r.state().Held; held == nil || held.Remaining.Duration() < 5*time.Second {
		t.Fatalf("the example has ended late, and the grant is %+v", held)
	}
}

func TestExampleExitsAfterALoss(t *testing.T) {
	r := newRig(t)
	process := r.startExample()
	r.revoke("--now")
	if err := process.Wait(); process.ProcessState.ExitCode() != 1 {
		t.Fatalf("the example has ended with %v", err)
	}
}

// replaceProcess lets the example lead, and kills it once a follower has seen it.
func replaceProcess(r rig, follower, seenLeader string) {
	process := r.startExample()
	next := r.startFollower(follower, nil)
	if leader := next.GetLeader(); leader != seenLeader {
		r.Fatalf("the leader is %q", leader)
	}
	r.check(process.Process.Kill())
	r.await("the next leader", next.hasLed)
	r.expectEnd("expired")
}

func TestCutOffLeaderStopsBeforeTheNextStarts(t *testing.T) {
	r := newRig(t)
	remote, cut := r.behindProxy()
	old := remote.startLeader(settings{identity: "a"})
	next := r.startFollower("b", old)
	cut()
	r.awaitHandover(old, next)
	r.expectEnd("expired")
}

func TestRevokedLeaderStopsBeforeTheNextStarts(t *testing.T) {
	r := newRig(t)
	old := r.startLeader(settings{identity: "a", keepsLease: true})
	next := r.startFollower("b", old)
	r.revoke()
	r.awaitHandover(old, next)
}

// client-go releases before it cancels its own context, so only the lease's context is in time.
func TestLeaseContextEndsBeforeTheReleaseOfARevokedLeader(t *testing.T) {
	r := newRig(t)
	old := r.startLeader(settings{identity: "a"})
	next := r.startFollower("b", old)
	r.revoke()
	r.await("the next leader", next.hasLed)
	if next.term.Load().overlapsLease {
		t.Fatal("two leaders at once")
	}
	r.await("the old leader to stop", old.stopped.Load)
}

func TestLostTermDoesNotResume(t *testing.T) {
	r := newRig(t)
	old := r.startLeader(settings{identity: "a"})
	lease := old.lock.Lease()
	r.revoke("--now")
	r.await("the lease's context to end", func() bool { return lease.Context().Err() != nil })
	// The lease is free, and client-go retries. A new grant would hide the gap from the leader.
	r.await("the leader to stop", old.stopped.Load)
	if _, _, err := old.lock.Get(context.Background()); !errors.Is(err, tenure.ErrLost) || old.lock.Lease() != lease {
		t.Fatalf("Get returns %v, and the token went from %d to %d", err, lease.Token(), old.lock.Lease().Token())
	}
}

func TestCandidatesWithOneIdentityExcludeEachOther(t *testing.T) {
	r := newRig(t)
	old := r.startLeader(settings{identity: "a"})
	twin := r.startFollower("a", old)
	if twin.IsLeader() || twin.GetLeader() != "tenure:a" {
		t.Fatalf("the twin sees the leader %q", twin.GetLeader())
	}
	record := resourcelock.LeaderElectionRecord{HolderIdentity: "a", LeaseDurationSeconds: 60}
	if err := kubelock.New(r.connect(), leaseName, "a").Update(context.Background(), record); !errors.Is(err, tenure.ErrLocked) {
		t.Fatalf("a write under the leader's identity returns %v", err)
	}
	old.cancel()
	r.awaitHandover(old, twin)
}

func TestRecordsBeforeAndInTheTerm(t *testing.T) {
	r, ctx := newRig(t), context.Background()
	remote, cut := r.behindProxy()
	lock, other := kubelock.New(remote.connect(), leaseName, "a"), kubelock.New(r.connect(), leaseName, "b")
	expect := func(lock *kubelock.Lock, want resourcelock.LeaderElectionRecord) []byte {
		t.Helper()
		record, raw, err := lock.Get(ctx)
		r.check(err)
		if *record != want {
			t.Fatalf("got %+v, want %+v", *record, want)
		}
		return raw
	}
	var empty resourcelock.LeaderElectionRecord
	expect(lock, empty)
	r.check(lock.Update(ctx, empty))
	err := lock.Create(ctx, resourcelock.LeaderElectionRecord{HolderIdentity: "a"})
	if !errors.Is(err, tenure.ErrInvalid) || lock.Lease() != nil {
		t.Fatalf("a duration below 1 s returns %v", err)
	}

	own := resourcelock.LeaderElectionRecord{HolderIdentity: "a", LeaseDurationSeconds: 600, LeaderTransitions: 3}
	r.check(lock.Create(ctx, own))
	seen := resourcelock.LeaderElectionRecord{HolderIdentity: "a", LeaseDurationSeconds: 600}
	if bytes.Equal(expect(other, seen), expect(other, seen)) {
		t.Fatal("two reads have the same bytes")
	}
	cut()
	expect(lock, own)
}
