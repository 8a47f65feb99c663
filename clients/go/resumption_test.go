package tenure_test

// These tests are not parallel, because they advance the clock of the process.

import (
	"context"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"tenure"
)

// reconnect makes a call after so long that it needs a new connection.
func reconnect(ctx context.Context, client *tenure.Client) error {
	suspend(9 * time.Second)
	return failure(client.Get(ctx, "a"))
}

// expectRejection checks that the client cannot reconnect, because of the server's certificate.
// mayLag allows for a changed file whose read is slow.
func expectRejection(t *testing.T, client *tenure.Client, mayLag bool) {
	t.Helper()
	until(t, func() bool {
		ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		err := reconnect(ctx, client)
		if err == nil && mayLag {
			return false
		}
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
	isResumed := func() bool {
		before := s.handshakes()
		check(reconnect(ctx, client))
		after := s.handshakes()
		return after.resumed > before.resumed && after.full == before.full
	}
	expectResumed := func(want bool) { t.Helper(); equal(t, isResumed(), want) }
	expectResumed(true)
	suspend(23 * time.Hour)
	expectResumed(true)
	suspend(time.Hour)
	expectResumed(false)

	check(exec.Command(os.Getenv("TENURE_BIN"), "init", own+"/bob", "--from", s.folder, "--operator", "bob").Run())
	install(own+"/bob/operator/bob.crt", "/crt")
	install(own+"/bob/operator/bob.key", "/key")
	until(t, func() bool { return !isResumed() }) // A slow read of the files serves the next connection.
	expectResumed(true)

	install(s.folder+"/ca/peer.crt", "/ca")
	expectRejection(t, client, true)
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
	expectRejection(t, client, false)
}

func TestHangingFileBlocksNoConnectionAndNoRenewal(t *testing.T) {
	s := newSecured(t)
	ca := t.TempDir() + "/ca"
	check(os.WriteFile(ca, must(os.ReadFile(s.config.CAFile)), 0o600))
	s.config.CAFile = ca
	source := must(tenure.TLSSource(s.config))
	check(os.Remove(ca))
	check(syscall.Mkfifo(ca, 0o600))
	defer must(os.OpenFile(ca, os.O_RDWR, 0)).Close() // Reads block until this writer closes.
	result := async(source)
	until(t, func() bool { return len(result) > 0 })
	previous := <-result

	check(os.Rename(s.folder+"/ca/peer.crt", ca))
	until(t, func() bool { return !source().RootCAs.Equal(previous.RootCAs) })
}

func TestHangingTokenFileBlocksNoExtend(t *testing.T) {
	s := newSecured(t)
	file := s.folder + "/operator/admin.token"
	t.Setenv("TENURE_TOKEN_FILE", file)
	s.config.CertFile, s.config.KeyFile = "", ""
	lease := must(connect(t, s.config).Lock(ctx, "a", longTTL))
	check(os.Remove(file))
	check(syscall.Mkfifo(file, 0o600))
	defer must(os.OpenFile(file, os.O_RDWR, 0)).Close() // Reads block until this writer closes.
	check(receive(t, async(func() error { return lease.SetValue(ctx, "x") })))
}
