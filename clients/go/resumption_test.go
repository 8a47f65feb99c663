package tenure_test

// These tests are not parallel, because they advance the clock of the process.

import (
	"context"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"tenure"
	"tenure/internal/clock"
)

// reconnect makes a call after so long that it needs a new connection.
func reconnect(ctx context.Context, client *tenure.Client) error {
	clock.SimulateSuspend(9 * time.Second)
	return failure(client.Get(ctx, "a"))
}

// expectRejection checks that the client cannot reconnect, because of the server's certificate.
func expectRejection(t *testing.T, client *tenure.Client) {
	t.Helper()
	until(t, func() bool {
		ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		err := reconnect(ctx, client)
		is(t, err, tenure.ErrUnavailable)
		return strings.Contains(err.Error(), "x509")
	})
}

func TestSessionResumesForADayWithTheSameFiles(t *testing.T) {
	s := newSecured(t)
	own := t.TempDir()
	install := func(from, to string) { check(os.WriteFile(own+to, must(os.ReadFile(from)), 0o600)) }
	install(s.config.CAFile, "/ca")
	install(s.config.CertFile, "/crt")
	install(s.config.KeyFile, "/key")
	s.config.CAFile, s.config.CertFile, s.config.KeyFile = own+"/ca", own+"/crt", own+"/key"
	client := connect(t, s.config)
	expectResumed := func(want bool) {
		t.Helper()
		before := s.handshakes()
		check(reconnect(ctx, client))
		after := s.handshakes()
		equal(t, after.resumed > before.resumed && after.full == before.full, want)
	}
	expectResumed(true)
	clock.SimulateSuspend(23 * time.Hour)
	expectResumed(true)
	clock.SimulateSuspend(time.Hour)
	expectResumed(false)

	check(exec.Command(os.Getenv("TENURE_BIN"), "init", own+"/bob", "--from", s.folder, "--operator", "bob").Run())
	install(own+"/bob/operator/bob.crt", "/crt")
	install(own+"/bob/operator/bob.key", "/key")
	expectResumed(false)
	expectResumed(true)

	install(s.folder+"/ca/peer.crt", "/ca")
	expectRejection(t, client)
}

func TestSessionResumesOnlyAtHostsThatTheCertificateNames(t *testing.T) {
	s := newSecured(t)
	first, named := startRelay(t, "127.0.0.1", s.address), startRelay(t, "127.0.0.1", s.address)
	unnamed := startRelay(t, "127.0.0.2", s.address)
	_, port, _ := net.SplitHostPort(named.Addr().String())
	s.config.Endpoints = []string{"https://" + first.Addr().String(), "https://localhost:" + port, "https://" + unnamed.Addr().String()}
	client := connect(t, s.config)
	before := s.handshakes()
	first.Close()
	check(reconnect(ctx, client))
	equal(t, s.handshakes().full, before.full)
	named.Close()
	expectRejection(t, client)
}
