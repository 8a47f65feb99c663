module examples

go 1.23

require (
	github.com/lib/pq v1.10.7
	tenure v0.0.0
)

replace tenure => ../../clients/go
