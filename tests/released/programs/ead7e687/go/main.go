// A program written against the Go client of release ead7e687. Never change it.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"tenure"
)

const (
	patience = time.Minute
	cron     = "* * * * *"
)

var (
	ttl    = tenure.WithTTL(2 * time.Minute)
	margin = tenure.WithStopMargin(time.Second)
)

func main() {
	c, cancel := context.WithTimeout(context.Background(), 3*patience)
	defer cancel()
	service := must(tenure.Connect(c, tenure.Config{RequestTimeout: patience}))
	schedules(c, service)
	jobs(c, service)
	leads(c, service)
	closes(c, service)
	accessFile(c)
	fmt.Println("passed")
}

func command(words ...string) error { return exec.Command(os.Getenv("TENURE_BIN"), words...).Run() }

func schedules(c ctx, service client) {
	// After this failed run, the schedule catches up instead of waiting for the next minute.
	same(fmt.Sprint(command("run", "tick", "--cron", cron, "--zone", "UTC", "--", "false")), "exit status 1")
	running, stop := context.WithCancel(c)
	defer stop()
	runs := 0
	job := func(run ctx, held lease, key string, scheduledAt time.Time) error {
		runs++
		same(key, scheduledAt.Format("2006-01-02T15:04"))
		stop()
		<-run.Done()
		same(held.Held(), true)
		return nil
	}
	options := []option{ttl, margin, tenure.WithCatchUp(time.Hour), tenure.WithMaxTime(time.Hour)}
	check(service.Schedule(running, "tick", cron, "UTC", job, options...))
	same(runs, 1)
	same(errors.Is(service.Schedule(c, "tick", "never", "UTC", job), tenure.ErrInvalid), true)
}

func jobs(c ctx, service client) {
	noon := time.Date(2026, 12, 26, 12, 20, 0, 0, time.UTC)
	same(must(tenure.OccurrenceKey(tenure.Minute, noon)), "2026-12-26T12:20Z")
	same(must(tenure.OccurrenceKey(tenure.Hour, noon)), "2026-12-26T12:00Z")
	slow := func(run ctx, _ lease, _ string) error {
		<-run.Done()
		return nil
	}
	_, err := service.OnceFor(c, "migrate", "v1", slow, ttl, tenure.WithMaxTime(10*time.Millisecond))
	same(errors.Is(err, tenure.ErrTimedOut), true)
	quick := func(ctx, lease, string) error { return nil }
	same(must(service.OnceFor(c, "migrate", "v1", quick, ttl, margin)).Ran, true)
}

func leads(c ctx, service client) {
	election := tenure.NewElection(service, "e", ttl, margin)
	failure := errors.New("failure")
	err := election.Lead(c, func(ctx, lease) error {
		same(election.Connected(), true)
		return failure
	})
	same(errors.Is(err, failure), true)
}

// A job that Close has cancelled is no success.
func closes(c ctx, service client) {
	closed := make(chan error)
	_, err := service.OnceFor(c, "migrate", "v2", func(run ctx, _ lease, _ string) error {
		go func() { closed <- service.Close() }()
		<-run.Done()
		return nil
	}, ttl)
	same(errors.Is(err, tenure.ErrClosed), true)
	<-closed
}

func accessFile(c ctx) {
	folder := must(os.MkdirTemp("", "access"))
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "shop.json")
	check(command("token", "create", "shop", "--role", "app", "-n", "prod", "--access-file", path))
	for _, name := range []string{"TENURE_ENDPOINTS", "TENURE_CA", "TENURE_CREDENTIAL"} {
		check(os.Unsetenv(name))
	}
	check(os.Setenv("TENURE_ACCESS_FILE", path))
	shop := must(tenure.Connect(c, tenure.Config{RequestTimeout: patience}))
	// The token is valid only in the file's namespace. The ttl is the longest of a direct acquire.
	check(must(shop.Lock(c, "shop", tenure.WithTTL(30*time.Second))).Unlock(c))
	check(shop.Close())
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
