module examples

go 1.27

require (
	github.com/lib/pq v1.12.3
	tenure v0.0.0
)

replace tenure => ../../clients/go
