package tenure

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"tenure/internal/clock"
)

// Client uses the leases of one namespace in one cluster. Create it with [Connect].
type Client struct {
	cluster   *cluster
	namespace string
	holder    string
	timeout   time.Duration
	log       *slog.Logger

	open        context.Context // ends when Close begins
	beginClose  context.CancelFunc
	cleanup     context.Context // ends when Close stops waiting for releases
	stopCleanup context.CancelFunc
	mu          sync.Mutex     // orders beginClose and the first tasks.Add of a call
	tasks       sync.WaitGroup // calls, leases and cleanups
	warnedPools sync.Map       // names of pools whose size the log has reported
}

// Connect returns a client once a member has responded. ctx limits only this call.
func Connect(ctx context.Context, config Config) (*Client, error) {
	if config.RequestTimeout != 0 && config.RequestTimeout < time.Millisecond {
		return nil, invalid("bad_request", "RequestTimeout %v is below the minimum of 1ms", config.RequestTimeout)
	}
	namespace, err := config.namespace()
	if err != nil {
		return nil, err
	}
	config.Logger = cmp.Or(config.Logger, slog.Default())
	cluster, err := newCluster(config)
	if err != nil {
		return nil, &Error{Kind: ErrInvalid, cause: err}
	}
	c := &Client{
		cluster:   cluster,
		namespace: namespace,
		holder:    cmp.Or(config.Holder, defaultHolder()),
		timeout:   min(cmp.Or(config.RequestTimeout, requestTimeoutDefault), waitMax),
		log:       config.Logger,
	}
	if _, _, err := cluster.send(ctx, request{deadline: c.deadline()}); err != nil {
		return nil, err
	}
	c.open, c.beginClose = context.WithCancel(context.Background())
	c.cleanup, c.stopCleanup = context.WithCancel(context.Background())
	return c, nil
}

// Close ends all calls, cancels the contexts of all leases, and releases the leases. It waits for
// the releases for at most the request timeout. Stop the work under the leases first.
func (c *Client) Close() error {
	c.mu.Lock()
	c.beginClose()
	c.mu.Unlock()
	timer := time.AfterFunc(c.timeout, c.stopCleanup)
	c.tasks.Wait()
	inTime := timer.Stop()
	c.stopCleanup()
	for _, m := range c.cluster.members {
		m.transport.CloseIdleConnections()
	}
	if !inTime {
		cause := fmt.Errorf("no response within %v while closing; unreleased leases end after their ttl", c.timeout)
		return &Error{Kind: ErrUnknown, cause: cause}
	}
	return nil
}

// untilClose returns a context that also ends when the client closes.
func (c *Client) untilClose(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	if c.open.Err() != nil {
		cancel(ErrClosed)
	}
	stop := context.AfterFunc(c.open, func() { cancel(ErrClosed) })
	return ctx, func() { stop(); cancel(nil) }
}

// enter registers a call that may win a grant, so that Close waits until it calls leave.
func (c *Client) enter(ctx context.Context) (_ context.Context, leave func(), _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open.Err() != nil {
		return nil, nil, &Error{Kind: ErrUnavailable, cause: ErrClosed}
	}
	c.tasks.Add(1)
	ctx, cancel := c.untilClose(ctx)
	return ctx, func() { cancel(); c.tasks.Done() }, nil
}

// spawn starts a task for which Close waits. The caller must be between enter and leave.
func (c *Client) spawn(task func()) {
	c.tasks.Add(1)
	go func() {
		defer c.tasks.Done()
		task()
	}()
}

func (c *Client) deadline() clock.Instant { return clock.Now() + c.timeout }
