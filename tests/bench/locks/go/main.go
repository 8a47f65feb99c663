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
	"strings"
	"sync"
	"time"
)

// Each library uses only some of the arguments.
var arguments = struct {
	system    string
	addresses []string
	prefix    string
	slots     int
}{
	system:    os.Args[1],
	addresses: strings.Split(os.Args[2], ","),
	prefix:    os.Args[3],
	slots:     must(strconv.Atoi(os.Args[4])),
}

var threads = must(strconv.Atoi(os.Getenv("THREADS")))

var hold = time.Duration(must(strconv.Atoi(os.Getenv("HOLD")))) * time.Millisecond

// A cycle locks and unlocks. It returns the fencing token, or 0.
type cycle func(name string) uint64

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func runRound(run cycle, seconds float64) [][][2]any {
	samples := make([][][2]any, threads)
	var running sync.WaitGroup
	running.Add(threads)
	start := time.Now()
	work := func(thread int) {
		defer running.Done()
		name := arguments.prefix + "-" + strconv.Itoa(thread)
		for end := 0.0; end < seconds; {
			token := run(name)
			end = time.Since(start).Seconds()
			samples[thread] = append(samples[thread], [2]any{end, token})
		}
	}
	for thread := range samples {
		go work(thread)
	}
	running.Wait()
	return samples
}

func main() {
	run := connect(context.Background())
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		for _, samples := range runRound(run, must(strconv.ParseFloat(input.Text(), 64))) {
			check(json.NewEncoder(os.Stdout).Encode(samples))
		}
	}
}
