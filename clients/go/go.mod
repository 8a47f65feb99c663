module tenure

go 1.23
