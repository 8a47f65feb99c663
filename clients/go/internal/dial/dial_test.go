package dial

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"
)

type connection struct {
	net.Conn
	address string
}

func (connection) Close() error { return nil }

// fake opens no socket. The names of its addresses say how they behave.
func fake(timeout time.Duration, addresses ...string) *Dialer {
	d := New(timeout)
	d.Lookup = func(context.Context, string) ([]string, error) { return addresses, nil }
	d.connect = func(ctx context.Context, _, address string) (net.Conn, error) {
		switch {
		case strings.HasPrefix(address, "silent"):
			<-ctx.Done()
			return nil, ctx.Err()
		case strings.HasPrefix(address, "refusing"):
			return nil, errors.New("refused")
		}
		return connection{address: address}, nil
	}
	return d
}

func expect(t *testing.T, d *Dialer, address string) {
	t.Helper()
	c, err := d.Dial(context.Background(), "tcp", "host:1")
	if err != nil || c.(connection).address != address {
		t.Fatalf("got %v, %v instead of %s", c, err, address)
	}
}

func TestSilentAndRefusingAddressesArePassed(t *testing.T) {
	expect(t, fake(12*time.Second, "silent", "refusing", "live"), "live:1")
}

func TestAvoidedAddressIsTriedLast(t *testing.T) {
	d := fake(time.Hour, "a", "b")
	expect(t, d, "a:1")
	d.Avoid("a")
	d.Avoid("")
	expect(t, d, "b:1")
	expect(t, d, "b:1")
	d.Avoid("b")
	expect(t, d, "a:1")
}

func TestAddressIsKnownBeforeTheHandshake(t *testing.T) {
	var remote Remote
	ctx := remote.Track(context.Background())
	Note(ctx, nil)
	_, err := fake(time.Hour, "refusing", "frozen").Dial(ctx, "tcp", "host:1")
	if err != nil || remote.Address() != "frozen" {
		t.Fatal(remote.Address(), err)
	}
}

func TestFailureOfAllAddressesIsReported(t *testing.T) {
	_, err := fake(time.Millisecond, "silent", "refusing").Dial(context.Background(), "tcp", "host:1")
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
}

func TestLastAddressesServeWhileTheNameServerFails(t *testing.T) {
	d := fake(time.Minute, "a")
	expect(t, d, "a:1")
	d.Lookup = func(context.Context, string) ([]string, error) { return nil, errors.New("no name server") }
	expect(t, d, "a:1")
}

func TestLastAddressesServeWhileTheNameServerHangs(t *testing.T) {
	d := fake(time.Minute, "a")
	expect(t, d, "a:1")
	answer := make(chan struct{})
	d.Lookup = func(ctx context.Context, _ string) ([]string, error) {
		select {
		case <-answer:
			return []string{"b"}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	expect(t, d, "a:1")
	close(answer)
	for end := time.Now().Add(time.Minute); time.Now().Before(end); {
		if c, err := d.Dial(context.Background(), "tcp", "host:1"); err == nil && c.(connection).address == "b:1" {
			return
		}
	}
	t.Fatal("the new address is not used")
}
