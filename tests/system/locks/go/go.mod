// Only the worker for Valkey uses these modules. ../tools builds the others from Debian's sources
// and the checkout, so update this file with `go get`, not with `go mod tidy`.
module locks

go 1.24

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/dgryski/go-rendezvous v0.0.0-20200823014737-9f7001d12a5f // indirect
	github.com/go-redsync/redsync/v4 v4.13.0
	github.com/hashicorp/errwrap v1.1.0 // indirect
	github.com/hashicorp/go-multierror v1.1.1 // indirect
	github.com/redis/go-redis/v9 v9.17.2
)
