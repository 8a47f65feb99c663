// Package tenure provides locks and leader election on the leases of a Tenure cluster.
//
//	client, err := tenure.Connect(ctx, tenure.Config{})
//	if err != nil {
//		return err
//	}
//	defer client.Close()
//	return client.Do(ctx, "db/migrate", func(ctx context.Context, lease *tenure.Lease) error {
//		return migrate(ctx, lease.Token()) // ctx is cancelled if the lease is lost
//	})
//
// The client extends each [Lease] in the background. If no extend succeeds in time, the client
// cancels the lease's context by its own clock, before the cluster grants the lease to another
// holder. A process can still pause between a check and a write, so show [Lease.Token] to every
// resource that the lease protects.
//
// A scheduled job uses [Client.OnceEach].
//
// A service with replicas uses [Open] and [Election.Lead]. Package tenure/tenuretest helps to test it.
//
// All methods are safe for concurrent use. Goroutines that lock one name wait in the cluster's
// queue, as separate processes do.
package tenure
