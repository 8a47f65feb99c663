package main

import (
	"context"
	"fmt"
)

func (d *driver) read(ctx context.Context, r request) (response, error) {
	items := []any{}
	switch r.Op {
	case "get":
		state, err := d.client.Get(ctx, r.Name)
		result := response{}
		if held := state.Held; held != nil {
			result["holder"], result["token"] = held.Holder, fmt.Sprint(held.Token)
			if held.Value != "" {
				result["value"] = held.Value
			}
		}
		return result, err
	case "list":
		states, _, err := d.client.List(ctx, r.Prefix)
		for _, state := range states {
			items = append(items, state.Name)
		}
		return response{"names": items}, err
	case "history":
		ends, err := d.client.History(ctx, r.Name)
		for _, end := range ends {
			items = append(items, response{"token": fmt.Sprint(end.Token), "why": end.Why})
		}
		return response{"ends": items}, err
	default:
		queue, err := d.client.Queue(ctx, r.Name)
		for _, waiter := range queue.Waiters {
			items = append(items, waiter.Holder)
		}
		return response{"waiters": items}, err
	}
}
