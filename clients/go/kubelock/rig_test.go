package kubelock_test

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/tools/leaderelection"

	"tenure"
	"tenure/kubelock"
)

const (
	leaseName = "controller/leader"
	// A cut-off leader stops after retryPeriod + renewDeadline + 1 s. It would outlast its lease if
	// the release could take another renewDeadline.
	leaseDuration = 12 * time.Second
	renewDeadline = 7 * time.Second
	retryPeriod   = 200 * time.Millisecond
	waitMax       = 2 * time.Minute
)

var binary = cmp.Or(os.Getenv("TENURE_BIN"), "../../../target/debug/tenure")

func TestMain(m *testing.M) {
	if os.Getenv("KUBELOCK_EXAMPLE") != "" {
		Example()
		return
	}
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "TENURE_") && name != "TENURE_BIN" {
			os.Unsetenv(name)
		}
	}
	m.Run()
}

// rig is a real server for one test.
type rig struct {
	*testing.T
	endpoint string
}

func newRig(t *testing.T) rig {
	t.Parallel()
	r := rig{T: t}
	server := exec.Command(binary, "dev-cluster", "--members=1", "--json",
		"--until-stdin-ends", "--data="+t.TempDir()+"/cluster")
	stdin, err := server.StdinPipe()
	r.check(err)
	stdout, err := server.StdoutPipe()
	r.check(err)
	r.check(server.Start())
	t.Cleanup(func() { _, _ = stdin.Close(), server.Wait() })
	var members []struct{ Clients string }
	r.check(json.NewDecoder(stdout).Decode(&members))
	r.endpoint = members[0].Clients
	return r
}

func (r rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r rig) await(what string, condition func() bool) {
	r.Helper()
	for start := time.Now(); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Since(start) > waitMax {
			r.Fatalf("waited %v for %s", waitMax, what)
		}
	}
}

func (r rig) connect() *tenure.Client {
	client, err := tenure.Connect(context.Background(), tenure.Config{
		Endpoints: []string{r.endpoint}, RequestTimeout: renewDeadline,
	})
	r.check(err)
	r.Cleanup(func() { client.Close() })
	return client
}

// startExample returns when the example leads as "a", in a process of its own.
func (r rig) startExample() *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), waitMax)
	process := exec.CommandContext(ctx, os.Args[0])
	process.Env = []string{"KUBELOCK_EXAMPLE=1", "POD_NAME=a", "TENURE_ENDPOINTS=" + r.endpoint}
	r.Cleanup(func() {
		cancel()
		_ = process.Wait()
	})
	stderr, err := process.StderrPipe()
	r.check(err)
	r.check(process.Start())
	for lines := bufio.NewScanner(stderr); !strings.Contains(lines.Text(), "leads with token"); {
		if !lines.Scan() {
			r.Fatal("the example has ended without leading")
		}
	}
	return process
}

func (r rig) state() tenure.State {
	r.Helper()
	client := r.connect()
	defer client.Close()
	state, err := client.Get(context.Background(), leaseName)
	r.check(err)
	return state
}

// expectEnd checks why the last grant ended.
func (r rig) expectEnd(why string) {
	r.Helper()
	if state := r.state(); state.LastEnd == nil || state.LastEnd.Why != why {
		r.Fatalf("the last grant ended with %+v, want %s", state.LastEnd, why)
	}
}

func (r rig) revoke(flags ...string) {
	args := append([]string{"revoke", leaseName, "--endpoints", r.endpoint}, flags...)
	r.check(exec.Command(binary, args...).Run())
}

// behindProxy returns a rig whose clients use a proxy. After cut, the proxy drops all bytes.
func (r rig) behindProxy() (_ rig, cut func()) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	r.check(err)
	r.Cleanup(func() { listener.Close() })
	var isCut atomic.Bool
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(lossyWriter{to, &isCut}, from)
		if !isCut.Load() {
			to.Close()
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			if server, err := net.Dial("tcp", r.endpoint); err == nil {
				go forward(client, server)
				go forward(server, client)
			}
		}
	}()
	return rig{r.T, listener.Addr().String()}, func() { isCut.Store(true) }
}

type lossyWriter struct {
	to    io.Writer
	isCut *atomic.Bool
}

func (w lossyWriter) Write(data []byte) (int, error) {
	if w.isCut.Load() {
		return len(data), nil
	}
	return w.to.Write(data)
}

// candidate is a running elector of client-go, with a Tenure client of its own.
type candidate struct {
	*leaderelection.LeaderElector
	lock    *kubelock.Lock
	cancel  context.CancelFunc
	term    atomic.Pointer[term] // nil until OnStartedLeading is called
	stopped atomic.Bool          // whether OnStoppedLeading was called
}

type term struct {
	ctx context.Context // client-go's context for the leader
	// Whether the predecessor's contexts were still live when this term began.
	overlapsElector, overlapsLease bool
}

type settings struct {
	identity    string
	keepsLease  bool       // turns ReleaseOnCancel off
	predecessor *candidate // a leader with which this candidate's term is compared
}

func (r rig) start(s settings) *candidate {
	ctx, cancel := context.WithCancel(context.Background())
	c := &candidate{lock: kubelock.New(r.connect(), leaseName, s.identity), cancel: cancel}
	var err error
	c.LeaderElector, err = leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock: c.lock, ReleaseOnCancel: !s.keepsLease,
		LeaseDuration: leaseDuration, RenewDeadline: renewDeadline, RetryPeriod: retryPeriod,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) {
				begun := &term{ctx: ctx}
				if old := s.predecessor; old != nil {
					begun.overlapsElector = old.term.Load().ctx.Err() == nil
					begun.overlapsLease = old.lock.Lease().Context().Err() == nil
				}
				c.term.Store(begun)
			},
			OnStoppedLeading: func() { c.stopped.Store(true) },
		},
	})
	r.check(err)
	go c.Run(ctx)
	r.Cleanup(cancel)
	return c
}

func (c *candidate) hasLed() bool { return c.term.Load() != nil }

func (r rig) startLeader(s settings) *candidate {
	c := r.start(s)
	r.await("a leader", c.hasLed)
	return c
}

func (r rig) startFollower(identity string, leader *candidate) *candidate {
	c := r.start(settings{identity: identity, predecessor: leader})
	r.await("the follower to see a leader", func() bool { return c.GetLeader() != "" })
	return c
}

// awaitHandover waits until next leads, and checks that its predecessor had stopped by then.
func (r rig) awaitHandover(old, next *candidate) {
	r.Helper()
	r.await("the next leader", next.hasLed)
	if begun := next.term.Load(); begun.overlapsElector || begun.overlapsLease {
		r.Fatalf("two leaders at once: %+v", *begun)
	}
	if before, after := old.lock.Lease().Token(), next.lock.Lease().Token(); after <= before {
		r.Fatalf("token %d follows token %d", after, before)
	}
	r.await("the old leader's OnStoppedLeading", old.stopped.Load)
}
