package tenure_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
)

// testTimeout is long enough for an overloaded machine.
const testTimeout = 2 * time.Minute

var (
	ctx        = context.Background()
	shared     *servers
	namespaces atomic.Int64
)

func TestMain(m *testing.M) {
	for name := range strings.FieldsSeq("ENDPOINTS NAMESPACE HOLDER CA CERT KEY CREDENTIAL TOKEN_FILE TOKEN ACCESS_FILE TEST_SERVER") {
		os.Unsetenv("TENURE_" + name)
	}
	shared = start("--members=1")
	defer shared.stop()
	m.Run()
}

// servers is a running `tenure dev-cluster`. It also stops if the tests crash.
type servers struct {
	folder  string
	members []struct {
		Clients string
		PID     int
	}
	stop func()
}

func start(flags ...string) *servers {
	s := &servers{folder: must(os.MkdirTemp("", "tenure-go"))}
	args := append([]string{"dev-cluster", "--json", "--until-stdin-ends", "--data", filepath.Join(s.folder, "cluster")}, flags...)
	process := exec.Command(os.Getenv("TENURE_BIN"), args...)
	var log bytes.Buffer
	process.Stderr = &log
	stdin, stdout := must(process.StdinPipe()), must(process.StdoutPipe())
	check(process.Start())
	s.stop = func() {
		stdin.Close()
		_ = process.Wait() // Some tests kill members.
		os.RemoveAll(s.folder)
	}
	if err := json.NewDecoder(stdout).Decode(&s.members); err != nil {
		s.stop()
		panic(fmt.Sprint(err, ": ", log.String()))
	}
	return s
}

// startSecured starts a server that requires TLS and a credential.
func startSecured(t *testing.T) (folder, address string) {
	binary, folder := os.Getenv("TENURE_BIN"), filepath.Join(t.TempDir(), "tenure")
	check(exec.Command(binary, "init", folder, "--listen", "127.0.0.1:0").Run())
	process := exec.Command(binary, "serve", "--config", folder+"/tenure.toml", "--allow-volatile-data")
	stdout := must(process.StdoutPipe())
	check(process.Start())
	t.Cleanup(func() { _, _ = process.Process.Kill(), process.Wait() })
	must(fmt.Fscanf(stdout, "listening on %s", &address))
	return folder, address
}

// fixture is a client with a namespace of its own.
type fixture struct {
	*tenure.Client
	t      *testing.T
	config tenure.Config
}

func setUp(t *testing.T) fixture {
	t.Parallel()
	return shared.connect(t)
}

func (s *servers) connect(t *testing.T) fixture {
	var config tenure.Config
	for _, member := range s.members {
		config.Endpoints = append(config.Endpoints, member.Clients)
	}
	config.Namespace, config.RequestTimeout = fmt.Sprint("test/", namespaces.Add(1)), testTimeout
	return fixture{connect(t, config), t, config}
}

func connect(t *testing.T, config tenure.Config) *tenure.Client {
	client := must(tenure.Connect(ctx, config))
	t.Cleanup(func() { client.Close() })
	return client
}

func (f fixture) awaitWaiters(name string, count int) {
	f.t.Helper()
	until(f.t, func() bool {
		response := must(http.Get(fmt.Sprintf("http://%s/v1/queue?namespace=%s&name=%s", f.config.Endpoints[0], f.config.Namespace, name)))
		defer response.Body.Close()
		var queue struct{ Total int }
		check(json.NewDecoder(response.Body).Decode(&queue))
		return response.StatusCode == http.StatusOK && queue.Total == count
	})
}

func (f fixture) awaitFree(name string) {
	f.t.Helper()
	until(f.t, func() bool { return must(f.Get(ctx, name)).Held == nil })
}

func (f fixture) revoke(name string, flags ...string) {
	args := []string{"revoke", name, "--namespace", f.config.Namespace, "--endpoints", f.config.Endpoints[0]}
	check(exec.Command(os.Getenv("TENURE_BIN"), append(args, flags...)...).Run())
}

// longTTL keeps a lease from expiring, so that only a release can free it.
var longTTL = tenure.WithTTL(time.Hour)

func until(t *testing.T, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !condition(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out")
		}
	}
}

func async[T any](call func() T) <-chan T {
	result := make(chan T, 1)
	go func() { result <- call() }()
	return result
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

func failure[T any](_ T, err error) error { return err }

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func as[T error](t *testing.T, err error) (target T) {
	t.Helper()
	if !errors.As(err, &target) {
		t.Fatalf("got %v, want a %T", err, target)
	}
	return target
}

func noWork(context.Context, *tenure.Lease) error { return nil }
