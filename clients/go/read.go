package tenure

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"

	"tenure/internal/clock"
)

// Get reads a lease. A lease that was never claimed is free.
func (c *Client) Get(ctx context.Context, name string) (State, error) {
	var state State
	err := c.read(ctx, c.leasePath(name), &state)
	return state, err
}

// List reads the leases whose names start with prefix. It reads them in pages, and returns the
// revision of the first page: a watch after that revision misses no change.
func (c *Client) List(ctx context.Context, prefix string) (leases []State, revision uint64, err error) {
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	return c.fetchPages(ctx, c.query("prefix", prefix))
}

// fetchPages is a list that also works while the client closes. It changes query.
func (c *Client) fetchPages(ctx context.Context, query url.Values) (leases []State, revision uint64, err error) {
	query.Set("limit", fmt.Sprint(pageMax))
	for {
		var page struct {
			Leases   []State
			Next     string
			Revision uint64 `json:"revision,string"`
		}
		if err := c.fetch(ctx, "/v1/leases?"+query.Encode(), &page); err != nil {
			return nil, 0, err
		}
		if !query.Has("after") {
			revision = page.Revision
		}
		leases = append(leases, page.Leases...)
		if page.Next == "" {
			return leases, revision, nil
		}
		query.Set("after", page.Next)
	}
}

// Check returns nil if token belongs to the lease's current grant. A resource that fences with
// Check must reject the request after any error.
func (c *Client) Check(ctx context.Context, name string, token uint64) error {
	query := c.query("name", name)
	query.Set("token", fmt.Sprint(token))
	return c.read(ctx, "/v1/check?"+query.Encode(), &struct{}{})
}

// History returns how the last 1,000 grants of a lease ended, newest first.
func (c *Client) History(ctx context.Context, name string) ([]End, error) {
	query := c.query("name", name)
	query.Set("limit", fmt.Sprint(pageMax))
	var history struct{ Ends []struct{ End End } }
	if err := c.read(ctx, "/v1/history?"+query.Encode(), &history); err != nil {
		return nil, err
	}
	var ends []End
	for _, entry := range history.Ends {
		ends = append(ends, entry.End)
	}
	return ends, nil
}

// Queue reads the waiters of a lease. For the name of a pool, it also reads the slots.
func (c *Client) Queue(ctx context.Context, name string) (Queue, error) {
	query := c.query("name", name)
	query.Set("limit", fmt.Sprint(pageMax))
	var queue Queue
	err := c.read(ctx, "/v1/queue?"+query.Encode(), &queue)
	return queue, err
}

func (c *Client) read(ctx context.Context, path string, result any) error {
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	return c.fetch(ctx, path, result)
}

// readBeforeWait is a read that prepares a lock call. If the call waits, and the client is from
// Open, the read waits for the cluster as long as the call does.
func (c *Client) readBeforeWait(ctx context.Context, o options, path string, result any) error {
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	r := request{path: path, deadline: c.deadline(), waits: o.timeout != 0}
	if c.isLazy {
		r.deadline = max(r.deadline, o.waitEnd)
	}
	return c.fetchWith(ctx, r, result)
}

// awaitState is Get without a timeout.
func (c *Client) awaitState(ctx context.Context, name string) (state State, err error) {
	err = c.fetchWith(ctx, request{path: c.leasePath(name), deadline: clock.Never, waits: true}, &state)
	return state, err
}

// fetch is a read that also works while the client closes.
func (c *Client) fetch(ctx context.Context, path string, result any) error {
	return c.fetchWith(ctx, request{path: path, deadline: c.deadline()}, result)
}

func (c *Client) fetchWith(ctx context.Context, r request, result any) error {
	a, _, err := c.cluster.send(ctx, r)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(a.data, result); err != nil {
		return &Error{Kind: ErrUnavailable, cause: fmt.Errorf("malformed response of %s: %w", a.member.url, err)}
	}
	return nil
}

func (c *Client) leasePath(name string) string {
	return "/v1/leases/" + url.PathEscape(c.namespace) + "/" + url.PathEscape(name)
}

func (c *Client) query(key, value string) url.Values {
	query := url.Values{"namespace": {c.namespace}}
	if key != "prefix" || value != "" {
		query.Set(key, value)
	}
	return query
}
