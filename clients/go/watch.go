package tenure

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/url"
	"strings"
	"time"

	"tenure/internal/clock"
	"tenure/internal/dial"
	"tenure/internal/transport"
)

// Event is a change of a lease. docs/reference/api.md lists the fields that each kind has.
type Event struct {
	// Kind is granted, confirmed, valued, ending, ended, pinned or unpinned.
	Kind      string `json:"-"`
	Revision  uint64 `json:"revision,string"`
	Name      string `json:"name"`
	Token     uint64 `json:"token,string"`
	Holder    string `json:"holder"`
	Value     string `json:"value"`
	Confirmed bool   `json:"-"`
	Why       string `json:"why"`
	Reason    string `json:"reason"`
}

// Watch yields each change of a lease after a revision, once and in order. Take the revision from
// [Client.Get]. The watch resumes after a lost connection. It ends with an error when ctx ends or
// the cluster refuses it. After the code "compacted", read the lease again. It also ends, with
// [ErrUnavailable], if a proxy holds its events back, and with [ErrOtherCluster].
func (c *Client) Watch(ctx context.Context, name string, after uint64) iter.Seq2[Event, error] {
	return c.watch(ctx, c.query("name", name), after)
}

// WatchPrefix is like Watch for all leases with a prefix. Take the revision from [Client.List].
func (c *Client) WatchPrefix(ctx context.Context, prefix string, after uint64) iter.Seq2[Event, error] {
	return c.watch(ctx, c.query("prefix", prefix), after)
}

var errSilent = errors.New("the stream was silent")

type watcher struct {
	cluster  *cluster
	query    url.Values
	after    uint64          // the revision of the last event that was yielded
	failures int             // since a stream last delivered a line
	retries  int             // since a stream last began, for the backoff
	silences map[*member]int // streams in a row that were silent
	yield    func(Event, error) bool
}

func (c *Client) watch(ctx context.Context, query url.Values, after uint64) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		ctx, cancel := c.untilClose(ctx)
		defer cancel()
		w := watcher{cluster: c.cluster, query: maps.Clone(query), after: after, silences: map[*member]int{}, yield: yield}
		var detour *member // replaces the member in use for one stream
		for ctx.Err() == nil {
			m := cmp.Or(detour, c.cluster.pick())
			detour = nil
			var remote dial.Remote
			err := w.stream(remote.Track(ctx), m)
			switch problem := problemOf(err); {
			case err == nil:
				return
			case ctx.Err() != nil, errors.Is(err, errRenewed), err == errOvertaken:
			case problem.isRefusal():
				yield(Event{}, err)
				return
			case w.isBuffered(m, err):
				c.cluster.avoid(m, remote.Address())
				cause := fmt.Errorf("%s answers requests, but delivers no watch: turn off response buffering in its proxy", m.url)
				c.log.Warn("tenure: a watch has failed", "error", cause)
				yield(Event{}, &Error{Kind: ErrUnavailable, cause: cause})
				return
			default:
				if problem.is("overloaded") {
					detour = c.cluster.detour(m, remote.Address())
				} else {
					c.cluster.avoid(m, remote.Address())
				}
				if w.failures++; w.failures == watchFailuresQuiet {
					c.log.Warn("tenure: a watch is interrupted; still trying", "endpoint", m.url, "error", err)
				}
				w.retries++
				pause := cmp.Or(problem.RetryAfter.Duration(), c.cluster.backoff(w.retries, true))
				if err := c.cluster.awaitOtherCluster(ctx, clock.Now()+pause); err != nil {
					yield(Event{}, err)
					return
				}
			}
		}
		yield(Event{}, contextError(ctx))
	}
}

// watchOnce reads one stream until it fails. The failure has no effect on the member or the
// connections that other calls use.
func (c *Client) watchOnce(ctx context.Context, query url.Values, after uint64, handle func(Event)) error {
	yield := func(event Event, _ error) bool { handle(event); return true }
	w := watcher{cluster: c.cluster, query: query, after: after, yield: yield}
	return w.stream(ctx, c.cluster.pick())
}

// isBuffered counts a failed stream, and reports whether something holds back the member's streams.
// The member has answered a hello between any two streams, so it is not the silent one.
func (w *watcher) isBuffered(m *member, err error) bool {
	if err != errSilent {
		delete(w.silences, m)
		return false
	}
	w.silences[m]++
	return w.silences[m] >= silentStreamsMax
}

// stream yields the server-sent events of one request. It returns nil if the consumer stops.
func (w *watcher) stream(ctx context.Context, m *member) error {
	id, err := w.cluster.verify(ctx, m)
	if err != nil {
		return err
	}
	ctx, cancel := m.whileAlive(ctx)
	defer cancel(nil)
	probe := time.AfterFunc(probeAfter, func() { w.cluster.probe(m) })
	defer probe.Stop()
	silence := time.AfterFunc(clock.Never, func() { cancel(errSilent) })
	defer silence.Stop()
	// The wait for a connection says nothing about the stream.
	prepare := func(*httpRequest) error {
		probe.Stop()
		silence.Reset(streamStartTimeout << w.silences[m])
		return nil
	}
	need := transport.Need{Priority: transport.Ordinary, IsLong: true}
	w.query.Set("after", fmt.Sprint(w.after))
	var used identity
	body, err := m.open(ctx, httpRequest{clusterID: id, path: "/v1/watch?" + w.query.Encode(), need: need, prepare: prepare}, &used)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer body.Close()
	w.retries = 0 // A proxy may close every idle stream. Long pauses would then delay events.
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, responseMax)
	for kind := ""; w.cluster.hasID(id); {
		silence.Reset(pingInterval + pingTimeout) // The member sends a comment every 15 s.
		quietSince := clock.Now()
		if !lines.Scan() {
			if clock.Now()-quietSince > silenceMax {
				return errSilent // A proxy may close the stream before the timer fires.
			}
			return cmp.Or(context.Cause(ctx), lines.Err(), io.ErrUnexpectedEOF)
		}
		silence.Stop()
		w.failures = 0
		delete(w.silences, m)
		field, text, _ := strings.Cut(lines.Text(), ":")
		if field == "event" {
			kind = strings.TrimSpace(text)
		} else if field == "data" && w.cluster.hasID(id) {
			event, err := parseEvent(kind, []byte(text))
			if problem := problemOf(err); problem.Code != "" {
				return m.failure(problem, used)
			}
			if err != nil || event.Revision > w.after && !w.yield(event, nil) {
				return err
			}
			w.after = max(w.after, event.Revision)
		}
	}
	return errSuperseded
}

// parseEvent flattens {"revision":…,"name":…,KIND:{…}}.
func parseEvent(kind string, data []byte) (Event, error) {
	if kind == "error" {
		var problem Problem
		if err := json.Unmarshal(data, &problem); err != nil {
			return Event{}, err
		}
		return Event{}, &Error{Kind: problem.kind(), Problem: problem}
	}
	event := Event{Kind: kind}
	var fields map[string]json.RawMessage
	if err := cmp.Or(json.Unmarshal(data, &event), json.Unmarshal(data, &fields)); err != nil {
		return Event{}, err
	}
	// "confirmed" is a kind in the outer object, and a flag in the inner one.
	details := struct {
		*Event
		Flag bool `json:"confirmed"`
	}{Event: &event}
	_ = json.Unmarshal(fields[kind], &details) // A kind of a later server may have another shape.
	event.Confirmed = details.Flag || kind == "confirmed"
	return event, nil
}
