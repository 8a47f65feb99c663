// A build without modules would get the runtime settings of Go 1.20.
//go:debug default=go1.24

// The worker for Go. A build tag chooses the library. ../workers.py describes the arguments, the
// input and the output.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"log"
	"os"
	"strconv"
	"time"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	cycle := connect(context.Background(), os.Args[2], os.Args[3], must(strconv.Atoi(os.Args[4])))
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		seconds := must(strconv.ParseFloat(input.Text(), 64))
		var samples [][2]any
		start := time.Now()
		for end := 0.0; end < seconds; {
			token := cycle()
			end = time.Since(start).Seconds()
			samples = append(samples, [2]any{end, token})
		}
		check(json.NewEncoder(os.Stdout).Encode(samples))
	}
}
