package tenure

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"time"

	"tenure/internal/clock"
	"tenure/internal/dial"
)

// request describes a call, which can take several attempts.
type request struct {
	path     string        // with its query; if empty, the call only verifies a member
	body     *command      // nil for a read
	deadline clock.Instant // when the call gives up
	waitEnd  clock.Instant // when an acquire leaves the queue
	patience time.Duration // when to try another member too; 0 means patienceMax
	pauseMax time.Duration // the longest pause between attempts; 0 means no limit
	nextSeq  func() uint64 // set for claims and acquires

	// waits marks a request of a call that waits for a lease. It ends with ErrOtherCluster.
	waits bool

	// triesAllMembers makes "unauthenticated" final only if every member rejects the client.
	triesAllMembers bool

	// isKeepAlive marks the first attempt of a background extend. No caller waits for its response.
	isKeepAlive bool

	// slowPatience limits the growth of patience in a slow cluster; 0 means slowPatienceDefault.
	slowPatience time.Duration

	// abandon receives each attempt of a claim or acquire whose response the call has not used. It
	// must cancel the attempt in the end.
	abandon func(*attempt)
}

// attempt is one HTTP request. Its goroutine owns the fields until done is closed. sentAt and
// the notAfter of a claim do not change once sent is set.
type attempt struct {
	member   *member
	cancel   context.CancelFunc // closes the request
	done     chan struct{}
	remote   dial.Remote   // the address to avoid if the attempt fails; readable at any time
	sent     atomic.Bool   // the request got a connection, so the member may have received it
	sentAt   clock.Instant // read before sending; belief counts from here
	notAfter clock.Instant // the attempt can have no effect after this
	lifetime time.Duration // how long after its arrival a command can take effect; 0 for an acquire
	delayMax time.Duration // how long the member may delay it
	data     json.RawMessage
	reply    reply // data, decoded, if the request is a command
	err      error
}

func (a *attempt) run(ctx context.Context, cluster *cluster, r request) error {
	ctx = a.remote.Track(ctx)
	id, err := cluster.verify(ctx, a.member)
	if err != nil || r.path == "" {
		return err
	}
	if r.nextSeq != nil && r.body.Holder == "" {
		r.body.Holder = cluster.defaultHolder()
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	if a.sentAt = clock.Now(); a.sentAt >= r.deadline {
		return errors.New("no connection before the deadline")
	}
	if r.path == pathAcquire {
		timeout := r.waitLeft(a.sentAt).Milliseconds()
		r.body.Timeout = &timeout
		r.body.Standby = r.body.Standby && cluster.hasVersion(schedulesVersion)
		r.body.Direct = cluster.allowsDirect(r.body.Slots != 0)
		if r.body.Slots != 0 && !r.body.Direct {
			r.body.Value = nil // The confirmation sets it.
		}
		firstPing := time.AfterFunc(pingInterval, func() { a.member.monitor(ctx, &a.remote, abort) })
		defer firstPing.Stop()
		defer func() { a.notAfter = clock.Now() + acquireMargin }()
	} else if r.body != nil {
		left := min(max(r.deadline-a.sentAt, time.Millisecond), deadlineMax)
		r.body.Deadline = left.Milliseconds()
		a.lifetime = left + effectMargin
		a.notAfter = a.sentAt + a.lifetime
	}
	a.delayMax = r.allowedDelay(a.sentAt)
	err = a.member.exchange(ctx, httpRequest{
		clusterID: id, path: r.path, body: r.body, isKeepAlive: r.isKeepAlive, delayMax: a.delayMax,
		onConnection: func() { a.sent.Store(true) },
	}, &a.data)
	switch {
	case !cluster.hasID(id):
		return errSuperseded
	case err != nil || r.body == nil:
		return err
	case json.Unmarshal(a.data, &a.reply) != nil || !a.reply.fits(r.body):
		return errors.New("the response does not match the request")
	}
	return nil
}

// mayHaveEffect is false if the request was not sent, or if the member says that it did nothing.
func (a *attempt) mayHaveEffect() bool {
	var failure *Error
	return a.sent.Load() && a.err != errMisdirected && (!errors.As(a.err, &failure) || failure.Kind == ErrUnknown)
}

// waitLeft rounds up, so that the member's timeout does not end before the caller's.
func (r request) waitLeft(now clock.Instant) time.Duration {
	left := max(min(r.waitEnd, r.deadline)-now, 0)
	if left == 0 && r.body.Slots != 0 {
		return 0 // This tries a pool once. Other acquires need at least 1 ms.
	}
	return min(left+time.Millisecond, waitMax)
}
