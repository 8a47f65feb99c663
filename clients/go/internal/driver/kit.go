package main

import (
	"log"
	"testing"

	"tenure/tenuretest"
)

// endlessTest stands for a test that lasts as long as the driver. It needs no cleanup, because the
// kit's server ends with its parent.
type endlessTest struct{ testing.TB }

func (endlessTest) Helper()                           {}
func (endlessTest) Cleanup(func())                    {}
func (endlessTest) Fatalf(format string, args ...any) { log.Fatalf(format, args...) }

func (d *driver) startKit() response {
	server := tenuretest.Start(endlessTest{})
	d.kit.Store(server)
	return response{"endpoint": server.Endpoint}
}
