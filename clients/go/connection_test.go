package tenure_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"tenure"
)

func TestHolderWaiterAndObserverSurviveTheirMember(t *testing.T) {
	t.Parallel()
	s := start("--members=3")
	t.Cleanup(s.stop)
	f := s.connect(t)
	lease := must(f.Lock(ctx, "a", longTTL))
	waiter := async(func() *tenure.Lease { return must(f.Lock(ctx, "a", longTTL)) })
	leaders := tenure.NewElection(f.Client, "a").Observe(ctx)
	equal(t, (<-leaders).Token, lease.Token())
	f.awaitWaiters("a", 1)

	check(syscall.Kill(s.members[0].PID, syscall.SIGKILL))
	check(lease.SetValue(ctx, "alive"))
	equal(t, (<-leaders).Value, "alive")
	check(lease.Unlock(ctx))
	equal(t, (<-waiter).Held(), true)
}

// promise:one-believer
func TestLeaseIsLostWhenTheClusterIsSilent(t *testing.T) {
	t.Parallel()
	s := start("--members=1")
	t.Cleanup(s.stop)
	lease := must(s.connect(t).Lock(ctx, "a", tenure.WithTTL(3*time.Second)))

	check(syscall.Kill(s.members[0].PID, syscall.SIGSTOP))
	defer syscall.Kill(s.members[0].PID, syscall.SIGCONT)
	<-lease.Context().Done()
	equal(t, as[*tenure.LostError](t, context.Cause(lease.Context())).Why, "unheard")
}

func TestCredentialsOverTLS(t *testing.T) {
	folder, address := startSecured(t)
	file := func(name string) string { return folder + "/" + name }
	for _, name := range []string{"ca/client.crt", "operator/admin.key", "operator/admin.token"} {
		text := "\ufeff" + strings.ReplaceAll(string(must(os.ReadFile(file(name)))), "\n", "\r\n")
		check(os.WriteFile(file(name+".edited"), []byte(text), 0o600))
	}
	try := func(config tenure.Config) error {
		client, err := tenure.Connect(ctx, config)
		if err != nil {
			t.Log(err)
			return err
		}
		defer client.Close()
		return client.Do(ctx, "a", noWork)
	}
	t.Setenv("TENURE_ENDPOINTS", "https://"+address)
	t.Setenv("TENURE_CA", file("ca/client.crt.edited"))
	t.Setenv("TENURE_TOKEN", "41")
	longTimeout := tenure.Config{RequestTimeout: testTimeout}
	equal(t, as[*tenure.Error](t, try(longTimeout)).Code, "unauthenticated")
	check(try(tenure.Config{CertFile: file("operator/admin.crt"), KeyFile: file("operator/admin.key.edited"), RequestTimeout: testTimeout}))

	t.Setenv("TENURE_TOKEN_FILE", file("operator/admin.token.edited"))
	check(try(longTimeout))
	is(t, try(tenure.Config{CAFile: file("ca/peer.crt"), RequestTimeout: time.Second}), tenure.ErrUnavailable)
	check(os.Chmod(file("operator/admin.token.edited"), 0o640))
	check(try(longTimeout))
	check(os.Chmod(file("operator/admin.token.edited"), 0o664))
	is(t, try(longTimeout), tenure.ErrInvalid)
}

func TestBadConfigIsRejectedWithoutItsSecrets(t *testing.T) {
	own := shared.members[0].Clients
	for _, config := range []tenure.Config{
		{Endpoints: []string{"ftp://" + own}},
		{Endpoints: []string{own + "00000"}},
		{Endpoints: []string{own + "/a/../b"}},
		{Endpoints: []string{own + "/a%20b"}},
		{Endpoints: []string{"user:s3cret@" + own}},
		{Endpoints: []string{"https://" + own}},
		{Endpoints: []string{"https://" + own}, CAFile: "-----BEGIN s3cret"},
		{Endpoints: []string{own}, CAFile: "ca.crt"},
		{Endpoints: []string{own}, Credential: "Bearer s3cret"},
		// 0.0.0.0 would reach the test's server, but is not a loopback address.
		{Endpoints: []string{strings.Replace(own, "127.0.0.1", "0.0.0.0", 1)}, Credential: "tenure-token-s3cret"},
	} {
		err := failure(tenure.Connect(ctx, config))
		is(t, err, tenure.ErrInvalid)
		equal(t, strings.Contains(err.Error(), "s3cret"), false)
	}
}

func TestNamespaceComesFromTheEnvironment(t *testing.T) {
	f := shared.connect(t)
	implicit := f.config
	implicit.Namespace = ""
	t.Setenv("TENURE_NAMESPACE", f.config.Namespace)
	must(connect(t, implicit).Lock(ctx, "a", longTTL))
	is(t, failure(f.TryLock(ctx, "a")), tenure.ErrLocked)

	for _, value := range []string{"a b", "a.b/..c", strings.Repeat("é", 32)} {
		t.Setenv("TENURE_NAMESPACE", value)
		equal(t, must(connect(t, implicit).Get(ctx, "a")).Held, nil)
		is(t, failure(connect(t, f.config).TryLock(ctx, "a")), tenure.ErrLocked)
	}
	for _, value := range []string{"", " a", "a\u00a0", "a\nb", "a\u200bb", "a/..", strings.Repeat("é", 33), "\xff"} {
		t.Setenv("TENURE_NAMESPACE", value)
		is(t, failure(tenure.Connect(ctx, implicit)), tenure.ErrInvalid)
		connect(t, f.config)
	}
}

func TestCallLeavesAFullMemberThatAnswersHellos(t *testing.T) {
	t.Parallel()
	full := serve(t, "127.0.0.1:0", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		if r.URL.Path == "/v1/hello" {
			fmt.Fprint(w, `{"cluster":"c"}`)
		} else {
			http.Error(w, `{"error":{"code":"overloaded"}}`, http.StatusServiceUnavailable)
		}
	}))
	free := fakeMember(t, "127.0.0.1:0", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
	client := connect(t, tenure.Config{Endpoints: []string{full, free}, RequestTimeout: testTimeout})
	is(t, failure(client.Get(ctx, "a")), nil)
}
