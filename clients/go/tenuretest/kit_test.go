package tenuretest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"tenure"
	"tenure/tenuretest"
)

// job is the code under test.
func job(ctx context.Context, client *tenure.Client, started chan<- struct{}) error {
	return client.Do(ctx, "job", func(ctx context.Context, _ *tenure.Lease) error {
		close(started)
		<-ctx.Done()
		return nil
	})
}

func TestJobStopsWhenItsLeaseIsLost(t *testing.T) {
	server := tenuretest.Start(t)
	started, result := make(chan struct{}), make(chan error)
	go func() { result <- job(context.Background(), server.Client, started) }()
	<-started
	if err := server.Lose("job"); err != nil {
		t.Fatal(err)
	}
	if err := <-result; !errors.Is(err, tenure.ErrLost) {
		t.Fatalf("got %v", err)
	}
}

func TestStoppedServerAnswersOnlyAfterResume(t *testing.T) {
	t.Setenv("TENURE_CA", "missing.crt")
	server := tenuretest.Start(t)
	if server.Lose("job") == nil {
		t.Fatal("a free lease was lost")
	}
	server.Stop()
	server.Stop()
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	if _, err := server.Client.Get(ctx, "job"); !errors.Is(err, tenure.ErrUnavailable) {
		t.Fatalf("got %v", err)
	}
	server.Resume()
	if _, err := server.Client.Lock(context.Background(), "job"); err != nil {
		t.Fatal(err)
	}
	server.Stop() // The cleanup must cope with this.
}

func TestProgramThatTheEnvironmentConfigures(t *testing.T) {
	t.Setenv("TENURE_NAMESPACE", "prod")
	t.Setenv("TENURE_CA", "missing.crt")
	t.Setenv("TENURE_TOKEN_FILE", "missing.token")
	t.Setenv("TENURE_ACCESS_FILE", "missing.json")
	server := tenuretest.Start(t)
	server.Setenv()
	client, err := tenure.Open(tenure.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	lease, err := client.Lock(context.Background(), "job")
	if err != nil {
		t.Fatal(err)
	}
	if server.LoseIn("default", "job") == nil {
		t.Fatal("a lease of another namespace was lost")
	}
	if state, err := server.Client.Get(context.Background(), "job"); err != nil || state.Held == nil {
		t.Errorf("the server's client does not see the lease: %v", err)
	}
	if err := server.Lose("job"); err != nil {
		t.Fatal(err)
	}
	<-lease.Context().Done()
}

func TestFakesEndLikeRealLeases(t *testing.T) {
	ctx := context.Background()
	a, b := tenuretest.NewLease("a", 7), tenuretest.NewLease("b", 8)
	group := tenuretest.NewGroup(a, b)
	done := group.Context().Done()
	a.Revoke("maintenance")
	<-group.Ending()
	if err := a.SetValue(ctx, "x"); err != nil || !a.Held() || a.RevokeReason() != "maintenance" {
		t.Fatalf("after the revoke: %v, %v", err, a.Err())
	}
	a.Lose()
	<-done
	if err := group.Unlock(ctx); !errors.Is(err, tenure.ErrLost) || b.Err() != tenure.ErrReleased {
		t.Fatalf("after the loss: %v, %v", err, b.Err())
	}
}

func TestFakeShardHasItsSlot(t *testing.T) {
	shard := tenuretest.NewShard("outbox", 3, 7)
	if shard.Name() != "outbox/3" || shard.Slot() != 3 || shard.Token() != 7 || !shard.Held() {
		t.Fatalf("got %s with slot %d and token %d", shard.Name(), shard.Slot(), shard.Token())
	}
}
