package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"tenure"
)

var errJobFailed = errors.New("the job has failed")

// once starts a job that runs until its guard is released.
func (d *driver) once(ctx context.Context, r request, opts []tenure.Option) (response, error) {
	started, finish, ended := make(chan *tenure.Lease), make(chan struct{}), make(chan error)
	go func() {
		_, err := d.client.Once(ctx, r.Name, r.Period.Duration(), func(_ context.Context, lease *tenure.Lease) error {
			started <- lease
			<-finish
			return nil
		}, opts...)
		ended <- err
	}()
	select {
	case lease := <-started:
		return d.keep(r, guard{lease: lease, release: func(context.Context) error { close(finish); return <-ended }}), nil
	case err := <-ended:
		return response{"error": "refused", "code": "cooldown"}, err
	}
}

// occurrence starts a job that runs until its guard is released, or is told to fail.
func (d *driver) occurrence(ctx context.Context, r request, opts []tenure.Option) (response, error) {
	if r.Remember != nil {
		opts = append(opts, tenure.WithRemember(r.Remember.Duration()))
	}
	if r.AtMostOnce {
		opts = append(opts, tenure.AtMostOnce())
	}
	started, finish, ended := make(chan response), make(chan error), make(chan error)
	job := func(_ context.Context, lease *tenure.Lease, key string) error {
		result := d.keep(r, guard{
			lease:   lease,
			release: func(context.Context) error { finish <- nil; return <-ended },
			fail:    func() error { finish <- errJobFailed; return withoutJobError(<-ended) },
		})
		result["key"] = key
		started <- result
		return <-finish
	}
	var occurrence tenure.Occurrence
	go func() {
		var err error
		if r.Each != nil {
			occurrence, err = d.client.OnceEach(ctx, r.Name, r.unit(), job, opts...)
		} else {
			occurrence, err = d.client.OnceFor(ctx, r.Name, r.Key, job, opts...)
		}
		ended <- err
	}()
	select {
	case result := <-started:
		return result, nil
	case err := <-ended:
		return orUsage(response{"error": "refused", "code": "cooldown", "done": true, "done_by": occurrence.DoneBy}, err)
	}
}

func (r request) unit() tenure.Unit {
	if seconds, ok := r.Each.(float64); ok {
		return tenure.Unit(fmt.Sprintf("%fs", seconds))
	}
	return tenure.Unit(fmt.Sprint(r.Each))
}

// orUsage replaces the result if err is a usage error.
func orUsage(result response, err error) (response, error) {
	var failure *tenure.Error
	// bad_ttl comes from the namespace's limit, and not from the library alone.
	if !errors.As(err, &failure) || failure.Kind != tenure.ErrInvalid || failure.Code == "bad_ttl" {
		return result, err
	}
	result = describe(err)
	result["error"] = "usage"
	return result, nil
}

func withoutJobError(err error) error {
	errs := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		errs = slices.Clone(joined.Unwrap())
	}
	return errors.Join(slices.DeleteFunc(errs, func(err error) bool { return err == errJobFailed })...)
}
