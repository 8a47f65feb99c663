package tenure_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
)

// fakeMember answers hellos, passes other requests to handle, and returns its address.
func fakeMember(t *testing.T, address string, handle http.HandlerFunc) string {
	return serve(t, address, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/hello" {
			fmt.Fprint(w, `{"cluster":"c"}`)
		} else {
			handle(w, r)
		}
	}))
}

func serve(t *testing.T, address string, handler http.Handler) string {
	listener, server := must(net.Listen("tcp", address)), http.Server{Handler: handler}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return listener.Addr().String()
}

func TestTimeoutAvoidsTheAddressOfItsOwnAttempt(t *testing.T) {
	t.Parallel()
	var hangs atomic.Int64
	live := fakeMember(t, "127.0.0.1:0", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
	_, port, _ := net.SplitHostPort(live)
	fakeMember(t, "127.0.0.2:"+port, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hang" {
			hangs.Add(1)
			<-r.Context().Done()
		}
		w.WriteHeader(http.StatusBadGateway)
	})
	// On a busy machine, the live address can time out too. The test then starts again.
	until(t, func() bool {
		hangs.Store(0)
		read := must(tenure.ReaderAt("localhost:"+port, "127.0.0.2", "127.0.0.1"))
		slow := async(func() error { return read("/hang") })
		until(t, func() bool { return hangs.Load() > 0 || len(slow) > 0 })
		check(read("/fail")) // This call makes the newest connection, to the live address.
		check(<-slow)
		return hangs.Load() == 1
	})
}

// The test is not parallel, because it advances the clock of the process.
func TestBufferedWatchFailsAlthoughItsStreamsAreClosed(t *testing.T) {
	var mayAdvance sync.Mutex
	defer mayAdvance.Lock() // A late handler must not disturb the next test.
	address := fakeMember(t, "127.0.0.1:0", func(w http.ResponseWriter, _ *http.Request) {
		w.(http.Flusher).Flush()
		// If the client has not read the head by then, it only needs more streams.
		time.Sleep(100 * time.Millisecond)
		if mayAdvance.TryLock() {
			defer mayAdvance.Unlock()
			suspend(18 * time.Second)
		}
	})
	client := connect(t, tenure.Config{Endpoints: []string{address}, RequestTimeout: testTimeout})
	ctx, cancel := context.WithCancel(ctx)
	defer time.AfterFunc(testTimeout, cancel).Stop()
	for _, err := range client.Watch(ctx, "a", 0) {
		is(t, err, tenure.ErrUnavailable)
		equal(t, strings.Contains(err.Error(), "buffering"), true)
	}
}

type warningLog struct {
	text      string
	hasWarned atomic.Bool
}

func (l *warningLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), l.text) {
		l.hasWarned.Store(true)
	}
	return len(line), nil
}

func TestWatchWarnsOfShortEmptyStreamsAndResumesPromptly(t *testing.T) {
	t.Parallel()
	log := warningLog{text: "a watch is interrupted"}
	var streams atomic.Int64
	address := fakeMember(t, "127.0.0.1:0", func(http.ResponseWriter, *http.Request) { streams.Add(1) })
	logger := slog.New(slog.NewTextHandler(&log, nil))
	client := connect(t, tenure.Config{Endpoints: []string{address}, RequestTimeout: testTimeout, Logger: logger})
	go func() {
		for range client.Watch(ctx, "a", 0) {
		}
	}()
	// With a growing backoff, 30 streams would take longer than `until` waits.
	until(t, func() bool { return log.hasWarned.Load() && streams.Load() >= 30 })
}
