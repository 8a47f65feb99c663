// A program written against the Go client of release 386727de. Never change it.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tenure"
)

var ttl = tenure.WithTTL(2 * time.Minute)

func main() {
	c, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	service := must(tenure.Connect(c, tenure.Config{RequestTimeout: time.Minute}))
	leadsAgain(c, service)
	check(service.Close())
	fmt.Println("passed")
}

func leadsAgain(c ctx, service *tenure.Client) {
	running, stop := context.WithCancel(c)
	defer stop()
	terms := 0
	election := tenure.NewElection(service, "e", ttl, tenure.WithRestartAfter(time.Millisecond))
	check(election.Lead(running, func(ctx, lease) error {
		terms++
		if terms == 1 {
			return errors.New("failure")
		}
		stop()
		return nil
	}))
	same(terms, 2)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func same[T comparable](got, want T) {
	if got != want {
		panic(fmt.Sprintf("got %v, want %v", got, want))
	}
}
