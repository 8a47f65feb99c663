// A program written against the Go client of release 43a86c7. Never change it.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"tenure"
)

const patience = time.Minute

var ttl = tenure.WithTTL(2 * time.Minute)

func main() {
	c, cancel := context.WithTimeout(context.Background(), 3*patience)
	defer cancel()
	first := must(tenure.Connect(c, tenure.Config{
		Endpoints:      []string{os.Getenv("TENURE_ENDPOINTS")},
		Namespace:      "default",
		Holder:         "h",
		Credential:     os.Getenv("TENURE_CREDENTIAL"),
		CAFile:         os.Getenv("TENURE_CA"),
		RequestTimeout: patience,
	}))
	other := must(tenure.Connect(c, tenure.Config{RequestTimeout: patience}))
	for _, part := range []func(ctx, client, client){locks, losses, jobs, poolsAndGroups, elections} {
		part(c, first, other)
	}
	check(first.Close())
	_, err := first.Get(c, "a")
	is(err, tenure.ErrClosed)
	check(other.Close())
	fmt.Println("passed")
}

func locks(c ctx, first, other client) {
	held := must(first.Lock(c, "a", ttl, tenure.WithValue("1"), tenure.WithTimeout(patience)))
	same(fmt.Sprintln(held.Name(), held.Holder(), held.Token(), held.Slot()), "a h 1 -1\n")
	same(held.Held() && held.Err() == nil && held.Remaining() > 0 && held.HeldFor() > 0, true)
	check(held.SetValue(c, "2"))
	state := must(other.Get(c, "a"))
	grant := state.Held
	same(fmt.Sprintln(grant.Holder, grant.Token, grant.Value, grant.TTL.Duration()), "h 1 2 2m0s\n")
	check(other.Check(c, "a", held.Token()))
	states, revision, err := other.List(c, "a")
	check(err)
	same(len(states), 1)

	_, err = other.TryLock(c, "a")
	is(err, tenure.ErrLocked, tenure.ErrRefused)
	same(as[*tenure.Error](err).Code+" "+as[*tenure.Error](err).Holder, "held h")
	_, err = first.Lock(held.Context(), "a")
	is(err, tenure.ErrInvalid)

	check(held.Unlock(c))
	is(context.Cause(held.Context()), tenure.ErrReleased)
	for _, watch := range []events{other.Watch(c, "a", state.Revision), other.WatchPrefix(c, "a", revision)} {
		var seen tenure.Event
		for seen, err = range watch {
			break
		}
		check(err)
		same(fmt.Sprintln(seen.Kind, seen.Name, seen.Token, seen.Why), "ended a 1 released\n")
	}
	same(must(other.Get(c, "a")).LastEnd.Why, "released")

	held = must(first.TryLock(c, "b", ttl, tenure.WithHolder("named")))
	same(held.Holder(), "named")
	same(as[*tenure.Error](held.Transfer(c, "absent")).Code, "not_waiting")
}

func losses(c ctx, first, _ client) {
	err := first.Do(c, "c", func(work ctx, held lease) error {
		check(exec.Command(os.Getenv("TENURE_BIN"), "revoke", "c", "--now", "--patience", "60s").Run())
		same(held.SetValue(c, "late") != nil, true)
		<-work.Done()
		return nil
	}, ttl)
	is(err, tenure.ErrLost)
	same(as[*tenure.LostError](err).Name+" "+as[*tenure.LostError](err).Why, "c revoked")
}

func jobs(c ctx, first, other client) {
	failure := errors.New("the job failed")
	job := func(ctx, lease) error { return failure }
	ran, err := first.Once(c, "job", time.Hour, job, ttl, tenure.CountFailures())
	same(ran, true)
	is(err, failure)
	same(must(other.Once(c, "job", time.Hour, job)), false)
	same(must(other.Get(c, "job")).Cooldown.Remaining > 0, true)
}

func poolsAndGroups(c ctx, first, other client) {
	same(must(first.Lock(c, "gpu", ttl, tenure.WithSlots(2))).Slot(), 0)
	same(must(other.Lock(c, "gpu", ttl, tenure.WithSlots(2))).Name(), "gpu/1")

	both := must(first.LockAll(c, []string{"y", "x"}, ttl))
	same(both.Lease("x").Held() && both.Context().Err() == nil, true)
	_, err := other.TryLockAll(c, []string{"z", "y"})
	is(err, tenure.ErrLocked)
	same(as[*tenure.Error](err).Name, "y")
	check(both.Unlock(c))
	check(must(other.TryLockAll(c, []string{"z", "y"}, ttl)).Unlock(c))
}

func elections(c ctx, first, other client) {
	candidate, observer := tenure.NewElection(first, "leader", ttl), tenure.NewElection(other, "leader")
	_, err := observer.Leader(c)
	is(err, tenure.ErrNoLeader)
	is(observer.Proclaim(c, "0"), tenure.ErrNotLeader)
	term := must(candidate.Campaign(c, "1"))
	check(candidate.Proclaim(c, "2"))
	leader := tenure.Leader{Holder: "h", Token: term.Token(), Value: "2"}
	same(must(observer.Leader(c)), leader)
	leaders := observer.Observe(c)
	same(<-leaders, leader)
	check(candidate.Resign(c))
	next, isOpen := <-leaders
	same(next == tenure.Leader{} && isOpen, true)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func same[T comparable](got, want T) {
	if got != want {
		panic(fmt.Sprintf("got %v, want %v", got, want))
	}
}

func is(err error, kinds ...error) {
	for _, kind := range kinds {
		if !errors.Is(err, kind) {
			panic(fmt.Sprintf("got %v, want %v", err, kind))
		}
	}
}

func as[T error](err error) (target T) {
	if !errors.As(err, &target) {
		panic(fmt.Sprintf("got %v, want a %T", err, target))
	}
	return target
}
