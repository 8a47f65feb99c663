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
	// Client is connected to the server. Of the environment, it reads only TENURE_NAMESPACE.
	Client *tenure.Client

	t       testing.TB
	process *exec.Cmd
	stdin   io.Closer // the server ends when this is closed, also after a crash of the test

	mu        sync.Mutex
	isStopped bool
}

// Start runs a server with temporary data on a free loopback port, until the test ends. The program
// is TENURE_BIN, or else tenure in PATH. If it does not start, the test fails.
//
// While the server runs, a client without [tenure.Config.Endpoints] can use only servers of this
// package. Its calls to another cluster fail with [tenure.ErrInvalid].
func Start(t testing.TB) *Server {
	t.Helper()
	s := &Server{t: t, process: exec.Command(cmp.Or(os.Getenv("TENURE_BIN"), "tenure"), "test-server")}
	if err := s.start(); err != nil {
		t.Fatalf("tenuretest: cannot run `%s`: %v\nSet TENURE_BIN to a current tenure program, or put one in PATH", s.process, err)
	}
	t.Cleanup(s.close)
	client, _, err := kit.Open(s.Endpoint, "")
	if err != nil {
		t.Fatalf("tenuretest: %v", err)
	}
	s.Client = client.(*tenure.Client)
	if _, _, err := s.Client.List(context.Background(), ""); err != nil {
		t.Fatalf("tenuretest: the server at %s does not respond: %v", s.Endpoint, err)
	}
	t.Cleanup(kit.Isolate(s.Client))
	return s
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
		_ = s.Client.Close() // The server's data is about to be deleted.
	}
	s.stdin.Close()
	defer s.killAfterTimeout().Stop()
	if err := s.process.Wait(); err != nil {
		s.t.Errorf("tenuretest: the server has failed (%v): %s", err, s.process.Stderr)
	}
}

// Lose ends the current grant of a lease in the namespace of TENURE_NAMESPACE, or else "default". Its
// holder learns of that at its next extend, after about 100 ms. Lose returns an error if the lease is
// not held.
func (s *Server) Lose(name string) error { return s.LoseIn("", name) }

// LoseIn is like [Server.Lose], in this namespace.
func (s *Server) LoseIn(namespace, name string) error {
	client, namespace, err := kit.Open(s.Endpoint, namespace)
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
// [testing.T.Setenv], it cannot be used in a parallel test.
func (s *Server) Setenv() {
	s.t.Setenv("TENURE_ENDPOINTS", s.Endpoint)
	for _, name := range []string{"CA", "CERT", "KEY", "CREDENTIAL", "TOKEN_FILE", "TOKEN", "ACCESS_FILE"} {
		s.t.Setenv("TENURE_"+name, "")
	}
}

// Stop freezes the server with SIGSTOP. It answers no request until Resume, so each holder loses its
// lease within the ttl. Stop needs a Unix system.
func (s *Server) Stop() { s.t.Helper(); s.setStopped(true, freeze) }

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
