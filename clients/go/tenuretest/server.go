// Package tenuretest helps to test programs that use package tenure. [Start] runs a real server for
// one test. [NewLease] and [NewGroup] need no server.
package tenuretest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"tenure"
	"tenure/internal/kit"
)

// processTimeout limits the start and the end of a server, on a machine that may be overloaded.
const processTimeout = time.Minute

// Server is a running `tenure test-server`.
type Server struct {
	// Endpoint is the server's HOST:PORT, for [tenure.Config.Endpoints] or TENURE_ENDPOINTS.
	Endpoint string
	// Namespace is that of Client: a new one on a shared server, or else TENURE_NAMESPACE, or else
	// "default".
	Namespace string
	// Client is connected to the server. Of the environment, it reads only TENURE_NAMESPACE.
	Client *tenure.Client

	t               testing.TB
	sharedNamespace string    // empty unless the server is shared
	process         *exec.Cmd // nil if the server is shared
	stdin           io.Closer // the server ends when this is closed, also after a crash of the test

	mu        sync.Mutex
	isStopped bool
}

// Start runs a server with temporary data on a free loopback port, until the test ends. The program
// is TENURE_BIN, or else tenure in PATH. If it does not start, the test fails.
//
// While the server runs, a client without [tenure.Config.Endpoints] can use only servers of this
// package. Its calls to another cluster fail with [tenure.ErrInvalid].
//
// If TENURE_TEST_SERVER is set, Start attaches to the server at that endpoint instead, and uses a new
// namespace there.
func Start(t testing.TB) *Server {
	t.Helper()
	s := &Server{t: t}
	var err error
	if value := strings.TrimSpace(os.Getenv(sharedVariable)); value != "" {
		err = attach(s, value)
	} else {
		err = launch(s)
	}
	if err != nil {
		t.Fatalf("tenuretest: %v", err)
	}
	t.Cleanup(kit.Isolate(s.Client, s.sharedNamespace))
	return s
}

func launch(s *Server) error {
	s.process = exec.Command(cmp.Or(os.Getenv("TENURE_BIN"), "tenure"), "test-server")
	if err := s.start(); err != nil {
		remedy := "Set TENURE_BIN to a current tenure program, or put one in PATH"
		if runtime.GOOS == "windows" {
			remedy = "Windows has no server program: " + sharedRemedy
		}
		return fmt.Errorf("cannot run `%s`: %w\n%s", s.process, err, remedy)
	}
	return s.connect()
}

func (s *Server) connect() error {
	s.t.Cleanup(s.close)
	client, namespace, err := kit.Open(s.Endpoint, s.sharedNamespace)
	if err != nil {
		return err
	}
	s.Client = client.(*tenure.Client)
	s.Namespace = namespace
	if _, _, err := s.Client.List(context.Background(), ""); err != nil {
		return fmt.Errorf("the server at %s does not respond: %w", s.Endpoint, err)
	}
	return nil
}

func (s *Server) start() error {
	var log bytes.Buffer
	s.process.Stderr = &log
	isolate(s.process)
	stdout, err := s.process.StdoutPipe()
	if err != nil {
		return err
	}
	if s.stdin, err = s.process.StdinPipe(); err != nil {
		return err
	}
	if err := s.process.Start(); err != nil {
		return err
	}
	defer s.killAfterTimeout().Stop()
	if _, err := fmt.Fscanf(stdout, "listening on %s", &s.Endpoint); err != nil {
		s.stdin.Close()
		status := s.process.Wait()
		return fmt.Errorf("it printed no address (%v): %s", cmp.Or(status, err), log.String())
	}
	return nil
}

func (s *Server) killAfterTimeout() *time.Timer {
	return time.AfterFunc(processTimeout, func() { _ = s.process.Process.Kill() })
}

func (s *Server) close() {
	s.Resume()
	if s.Client != nil {
		_ = s.Client.Close() // No later test uses these leases.
	}
	if s.process == nil {
		return
	}
	s.stdin.Close()
	defer s.killAfterTimeout().Stop()
	if err := s.process.Wait(); err != nil {
		s.t.Errorf("tenuretest: the server has failed (%v): %s", err, s.process.Stderr)
	}
}

// Lose ends the current grant of a lease in the namespace of TENURE_NAMESPACE, or else "default". Its
// holder learns of that at its next extend, after about 100 ms. Lose returns an error if the lease is
// not held. On a shared server, Lose uses [Server.Namespace].
func (s *Server) Lose(name string) error { return s.LoseIn("", name) }

// LoseIn is like [Server.Lose], in this namespace.
func (s *Server) LoseIn(namespace, name string) error {
	client, namespace, err := kit.Open(s.Endpoint, cmp.Or(namespace, s.sharedNamespace))
	if err != nil {
		return err
	}
	ctx, operator := context.Background(), client.(*tenure.Client)
	defer operator.Close()
	state, err := operator.Get(ctx, name)
	if err != nil {
		return err
	}
	if state.Held == nil {
		return fmt.Errorf("tenuretest: lease %q in namespace %q is not held: wait until the program has it, "+
			"or give the program's namespace to LoseIn", name, namespace)
	}
	return operator.Revoke(ctx, name, state.Held.Token, tenure.RevokeOptions{Now: true, Reason: "tenuretest"})
}

// Setenv directs clients that read the environment to this server, until the test ends. It sets
// TENURE_ENDPOINTS, and empties the variables for certificates and credentials. Like
// [testing.T.Setenv], it cannot be used in a parallel test. For a shared server, it also sets
// TENURE_NAMESPACE.
func (s *Server) Setenv() {
	s.t.Setenv("TENURE_ENDPOINTS", s.Endpoint)
	if s.sharedNamespace != "" {
		s.t.Setenv("TENURE_NAMESPACE", s.sharedNamespace)
	}
	for _, name := range []string{"CA", "CERT", "KEY", "CREDENTIAL", "TOKEN_FILE", "TOKEN", "ACCESS_FILE"} {
		s.t.Setenv("TENURE_"+name, "")
	}
}

// Stop freezes the server with SIGSTOP. It answers no request until Resume, so each holder loses its
// lease within the ttl. Stop fails the test if the server is shared.
func (s *Server) Stop() {
	s.t.Helper()
	if s.process == nil {
		s.t.Fatalf("tenuretest: the server at %s was not stopped, because other tests share it: "+
			"unset %s for this test, or skip it on Windows", s.Endpoint, sharedVariable)
	}
	s.setStopped(true, freeze)
}

// Resume lets a stopped server continue.
func (s *Server) Resume() { s.t.Helper(); s.setStopped(false, thaw) }

func (s *Server) setStopped(isStopped bool, signal func(*os.Process) error) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isStopped == isStopped {
		return
	}
	if err := signal(s.process.Process); err != nil {
		s.t.Errorf("tenuretest: cannot signal the server: %v", err)
		return
	}
	s.isStopped = isStopped
}
