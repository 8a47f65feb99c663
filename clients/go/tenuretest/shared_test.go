package tenuretest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"tenure"
	"tenure/tenuretest"
)

func init() { os.Unsetenv("TENURE_TEST_SERVER") }

// recorder keeps the message of a fatal failure.
type recorder struct {
	testing.TB
	message string
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func expectFailure(t *testing.T, want string, test func(testing.TB)) {
	t.Helper()
	r, done := &recorder{TB: t}, make(chan struct{})
	go func() { defer close(done); test(r) }()
	if <-done; !strings.Contains(r.message, want) {
		t.Errorf("got %q, want %q", r.message, want)
	}
}

func tryLock(t *testing.T, config tenure.Config) error {
	client, err := tenure.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	_, err = client.TryLock(context.Background(), "job")
	return err
}

// The test continues in a child, whose shell names the shared server, and which has started none.
func TestAttachedServersHaveTheirOwnNamespaces(t *testing.T) {
	endpoint := os.Getenv("SHARED_ENDPOINT")
	if endpoint == "" {
		t.Setenv("TENURE_TEST_SERVER", " ")
		shared := tenuretest.Start(t)
		shared.Setenv()
		child := exec.Command(os.Args[0], "-test.run="+t.Name())
		child.Env = append(os.Environ(), "SHARED_ENDPOINT="+shared.Endpoint, "TENURE_BIN=missing")
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		return
	}
	t.Setenv("TENURE_TEST_SERVER", " ws://"+endpoint+"/ ")
	first := tenuretest.Start(t)
	if first.Endpoint != endpoint || !regexp.MustCompile(`^test-[0-9a-f]{16}$`).MatchString(first.Namespace) {
		t.Errorf("got %s and %s", first.Endpoint, first.Namespace)
	}
	if _, err := first.Client.TryLock(context.Background(), "job"); err != nil {
		t.Fatal(err)
	}
	t.Run("second", func(t *testing.T) {
		second := tenuretest.Start(t)
		second.Setenv()
		second.Resume()
		if err := errors.Join(tryLock(t, tenure.Config{}), second.Lose("job")); err != nil {
			t.Error(err)
		}
	})
	if err := tryLock(t, tenure.Config{}); !errors.Is(err, tenure.ErrInvalid) {
		t.Errorf("a client in the shell's namespace got %v", err)
	}
	if err := errors.Join(tryLock(t, tenure.Config{Namespace: "named"}), first.Lose("job")); err != nil {
		t.Error(err)
	}
	expectFailure(t, "unset TENURE_TEST_SERVER", func(t testing.TB) { tenuretest.Start(t).Stop() })
}

func TestUnusableSharedServerIsReported(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	address := other.Listener.Addr().String()
	for value, want := range map[string]string{
		other.URL:               `is "VALUE", but`,
		"https://" + address:    "must be one HOST:PORT",
		address + "," + address: "must be one HOST:PORT",
		"me:secret@" + address:  "must be one HOST:PORT",
	} {
		t.Setenv("TENURE_TEST_SERVER", value)
		want = "TENURE_TEST_SERVER " + strings.ReplaceAll(want, "VALUE", value)
		expectFailure(t, want, func(t testing.TB) { tenuretest.Start(t) })
	}
}
