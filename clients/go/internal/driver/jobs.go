package main

import (
	"context"
	"errors"
	"slices"

	"tenure"
)

var errJobFailed = errors.New("the job has failed")

// job is the state of one request for an occurrence.
type job struct {
	request
	driver  *driver
	started chan response
	finish  chan error // the result that the job must return
	ended   chan error // the result of the library's call
}

func (d *driver) newJob(r request) job {
	return job{r, d, make(chan response), make(chan error, 1), make(chan error)}
}

// run lasts until the guard is released or told to fail, or with linger_ms until its cancellation.
func (j job) run(ctx context.Context, lease *tenure.Lease, key string) error {
	result := j.driver.keep(j.request, guard{
		lease:   lease,
		release: func(context.Context) error { return j.end(nil) },
		fail:    func() error { return withoutJobError(j.end(errJobFailed)) },
	})
	result["key"] = key
	j.started <- result
	var cancelled <-chan struct{}
	if j.Linger != nil {
		cancelled = ctx.Done()
	}
	select {
	case err := <-j.finish:
		return err
	case <-j.driver.exiting:
		return errJobFailed
	case <-cancelled:
		j.linger(lease)
		return nil
	}
}

func (j job) end(result error) error {
	j.finish <- result
	return <-j.ended
}

func (d *driver) occurrence(ctx context.Context, r request, opts []tenure.Option) (response, error) {
	if r.Remember != nil {
		opts = append(opts, tenure.WithRemember(r.Remember.Duration()))
	}
	if r.AtMostOnce {
		opts = append(opts, tenure.AtMostOnce())
	}
	j := d.newJob(r)
	var occurrence tenure.Occurrence
	go func() {
		var err error
		occurrence, err = d.client.OnceFor(ctx, r.Name, r.Key, j.run, opts...)
		j.ended <- err
	}()
	select {
	case result := <-j.started:
		return result, nil
	case err := <-j.ended:
		return orUsage(response{"error": "refused", "code": "cooldown", "done": true, "done_by": occurrence.DoneBy}, err)
	}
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
