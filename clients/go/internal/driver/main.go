// Command driver lets the conformance suite operate the client. See tests/conformance/driver.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"tenure"
	"tenure/internal/clock"
	"tenure/tenuretest"
)

type request struct {
	scheduleFields
	ID, Guard, Slots                 int
	Op, Name, To, Prefix, Value, Why string
	Count, Rounds                    int
	Cron                             string
	Call                             *int
	Holder                           *string
	Now, Fail, Panic, Returns        bool
	After, Token                     uint64         `json:",string"`
	Cooldown                         tenure.Millis  `json:"cooldown_ms"`
	Linger                           *tenure.Millis `json:"linger_ms"`
	StopMargin                       *int64         `json:"stop_margin_ms"`
	RestartAfter                     *tenure.Millis `json:"restart_after_ms"`
	FailSlot                         *int           `json:"fail_slot"`
	Names                            []string
	Ms                               tenure.Millis
	TTL                              tenure.Millis  `json:"ttl_ms"`
	Timeout                          *tenure.Millis `json:"timeout_ms"`
	Block                            tenure.Millis  `json:"block_ms"`
	Key                              string
	Remember                         *tenure.Millis `json:"remember_ms"`
	AtMostOnce                       bool           `json:"at_most_once"`
}

type response map[string]any

type guard struct {
	lease    *tenure.Lease // nil for a group
	release  func(context.Context) error
	fail     func() error     // set for a job
	election *tenure.Election // set for a campaign
}

type driver struct {
	client  *tenure.Client
	guards  sync.Map // by request id
	leads   sync.Map // by request id
	stops   sync.Map // the function that cancels a request, by its id
	runs    sync.Map // the channel for the result of a scheduled run, by its token
	kit     atomic.Pointer[tenuretest.Server]
	exiting chan struct{} // closed at the end of stdin
}

func main() {
	ctx := context.Background()
	client, err := newClient(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	d := driver{client: client, exiting: make(chan struct{})}
	defer close(d.exiting)
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var r request
		if err := input.Decode(&r); err != nil {
			log.Fatal(err)
		}
		if r.Op == "lead" {
			d.prepareLead(r)
		}
		ctx, stop := context.WithCancel(ctx)
		d.stops.Store(r.ID, stop)
		go func() {
			result, err := d.handle(ctx, r)
			if d.kit.Load() != nil {
				result, err = orUsage(result, err)
			}
			if err != nil {
				result = describe(err)
			}
			result["id"] = r.ID
			write(result)
		}()
	}
}

func newClient(ctx context.Context) (*tenure.Client, error) {
	if os.Getenv("DRIVER_PATCH") == "fakes" {
		http.DefaultTransport = nil // Each use of it fails.
	}
	if os.Getenv("DRIVER_OPEN") == "1" {
		return tenure.Open(tenure.Config{})
	}
	return tenure.Connect(ctx, tenure.Config{})
}

func write(line response) {
	if err := json.NewEncoder(os.Stdout).Encode(line); err != nil {
		log.Fatal(err)
	}
}

func (r request) options() []tenure.Option {
	opts := []tenure.Option{tenure.WithTTL(r.TTL.Duration())}
	if r.Holder != nil {
		opts = append(opts, tenure.WithHolder(*r.Holder))
	}
	if r.Value != "" {
		opts = append(opts, tenure.WithValue(r.Value))
	}
	if r.Timeout != nil {
		opts = append(opts, tenure.WithTimeout(r.Timeout.Duration()))
	}
	if r.StopMargin != nil {
		opts = append(opts, tenure.WithStopMargin(time.Duration(*r.StopMargin)*time.Millisecond))
	}
	if r.RestartAfter != nil {
		opts = append(opts, tenure.WithRestartAfter(r.RestartAfter.Duration()))
	}
	return opts
}

func (d *driver) handle(ctx context.Context, r request) (response, error) {
	opts := r.options()
	keep := func(lease *tenure.Lease, err error) (response, error) {
		if err != nil {
			return nil, err
		}
		return d.keep(r, guard{lease: lease, release: lease.Unlock}), nil
	}
	stored, _ := d.guards.Load(r.Guard)
	g, _ := stored.(guard)
	switch r.Op {
	case "claim":
		return keep(d.client.TryLock(ctx, r.Name, opts...))
	case "acquire":
		return keep(d.client.Lock(ctx, r.Name, opts...))
	case "slot":
		return keep(d.client.Lock(ctx, r.Name, append(opts, tenure.WithSlots(r.Slots))...))
	case "with_lock":
		return d.withLock(ctx, r, opts)
	case "cycles":
		return d.cycles(ctx, r), nil
	case "schedules":
		return d.schedules(ctx, r), nil
	case "schedule":
		return d.schedule(ctx, r)
	case "finish":
		return d.finish(r), nil
	case "occurrence":
		return d.occurrence(ctx, r, opts)
	case "fail":
		return response{}, g.fail()
	case "all":
		return d.all(ctx, r, opts)
	case "held":
		time.Sleep(r.Block.Duration())
		return response{"held": g.lease.Held()}, nil
	case "lost":
		<-g.lease.Context().Done()
		return response{}, nil
	case "ending":
		<-g.lease.Ending()
		return response{"held": g.lease.Held()}, nil
	case "set_value":
		return response{}, g.lease.SetValue(ctx, r.Value)
	case "check":
		return response{}, d.client.Check(ctx, r.Name, r.Token)
	case "revoke":
		return response{}, d.client.Revoke(ctx, r.Name, r.Token, tenure.RevokeOptions{Now: r.Now, Reason: r.Why})
	case "get", "list", "history", "queue":
		return d.read(ctx, r)
	case "campaign", "proclaim", "resign", "leader", "observe":
		return d.elect(ctx, r, g)
	case "lead":
		return d.lead(ctx, r)
	case "shards":
		return orUsage(response{}, d.client.Shards(ctx, r.Name, r.Count, r.shardWork, opts...))
	case "health":
		return d.health(r), nil
	case "stop":
		stop, _ := d.stops.Load(*r.Call)
		stop.(context.CancelFunc)()
		return response{}, nil
	case "close":
		return response{}, d.client.Close()
	case "kit":
		return d.startKit(), nil
	case "release":
		if r.Cooldown != 0 {
			return response{}, g.lease.UnlockWithCooldown(ctx, r.Cooldown.Duration())
		}
		return response{}, g.release(ctx)
	case "transfer":
		return response{}, g.lease.Transfer(ctx, r.To)
	case "watch":
		for event, err := range d.client.Watch(ctx, r.Name, r.After) {
			return response{"revision": fmt.Sprint(event.Revision)}, err
		}
		return nil, errors.New("the watch has ended without an error")
	case "suspend":
		clock.SimulateSuspend(r.Ms.Duration())
		return response{}, nil
	default:
		return response{"error": "unsupported"}, nil
	}
}

func (d *driver) keep(r request, g guard) response {
	d.guards.Store(r.ID, g)
	return response{"token": fmt.Sprint(g.lease.Token()), "slot": g.lease.Slot()}
}

func (d *driver) withLock(ctx context.Context, r request, opts []tenure.Option) (response, error) {
	if r.Slots != 0 {
		opts = append(opts, tenure.WithSlots(r.Slots))
	}
	err := d.client.Do(ctx, r.Name, r.work, opts...)
	if errors.Is(err, errWork) {
		return response{"error": "work"}, nil
	}
	return response{}, err
}

func (d *driver) all(ctx context.Context, r request, opts []tenure.Option) (response, error) {
	group, err := d.client.LockAll(ctx, r.Names, opts...)
	if err != nil {
		return nil, err
	}
	d.guards.Store(r.ID, guard{release: group.Unlock})
	tokens := map[string]string{}
	for _, name := range r.Names {
		tokens[name] = fmt.Sprint(group.Lease(name).Token())
	}
	return response{"tokens": tokens}, nil
}

func describe(err error) response {
	result := response{"error": "refused", "code": "lost", "message": err.Error()}
	if failure, ok := errors.AsType[*tenure.Error](err); ok {
		result["code"] = failure.Code
		switch failure.Kind {
		case tenure.ErrUnknown:
			result["error"] = "unknown"
		case tenure.ErrUnavailable:
			result["error"] = "unavailable"
		case tenure.ErrOtherCluster:
			result["error"] = "other_cluster"
		}
	} else if errors.Is(err, context.Canceled) || errors.Is(err, tenure.ErrClosed) {
		result["error"] = "interrupted"
	}
	return result
}
