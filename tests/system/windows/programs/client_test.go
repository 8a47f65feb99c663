// The tests that are compiled for Windows.
package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"tenure"
	"tenure/tenuretest"
)

const ttl = 6 * time.Second

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func lock(t *testing.T, config tenure.Config) *tenure.Lease {
	client, err := tenure.Connect(context.Background(), config)
	check(t, err)
	t.Cleanup(func() { _ = client.Close() })
	lease, err := client.TryLock(context.Background(), "job", tenure.WithTTL(ttl))
	check(t, err)
	return lease
}

func TestLeaseIsExtendedLostAndReleased(t *testing.T) {
	server := tenuretest.Start(t)
	server.Setenv()
	check(t, lock(t, tenure.Config{}).Unlock(context.Background()))
	lease := lock(t, tenure.Config{})
	time.Sleep(ttl + time.Second/2)
	check(t, lease.Err())
	check(t, server.Lose("job"))
	if <-lease.Context().Done(); !errors.Is(lease.Err(), tenure.ErrLost) {
		t.Fatalf("got %v", lease.Err())
	}
}

func TestClockKeepsRealTime(t *testing.T) {
	const tolerance = 200 * time.Millisecond // Go's own clock advances in steps.
	const pause = 2500 * time.Millisecond
	lease := tenuretest.NewLease("job", 1)
	start := time.Now()
	before := lease.Remaining()
	time.Sleep(pause)
	if counted := before - lease.Remaining(); counted < pause-tolerance || counted > time.Since(start)+tolerance {
		t.Fatalf("counted %v in %v", counted, time.Since(start))
	}
}

func TestCredentialsAndVariablesCauseNoWarning(t *testing.T) {
	var log strings.Builder
	config := tenure.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	t.Setenv("tenure_holder", "lower-case")
	check(t, lock(t, config).Unlock(context.Background()))
	t.Setenv("TENURE_TOKEN_FILE", "")
	config.CertFile, config.KeyFile = os.Getenv("CERT_FILE"), os.Getenv("KEY_FILE")
	if holder := lock(t, config).Holder(); holder != "lower-case" || log.Len() > 0 {
		t.Fatalf("the holder is %s, and the log has %q", holder, log.String())
	}
}

type panicking struct{ testing.TB }

func (panicking) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestKitAsksForASharedServer(t *testing.T) {
	t.Setenv("TENURE_TEST_SERVER", "")
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "container, and set TENURE_TEST_SERVER") {
			t.Errorf("got %s", got)
		}
	}()
	tenuretest.Start(panicking{t})
}
