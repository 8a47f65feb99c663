// Command robustness sends the traffic of etcd's robustness tests to the endpoints in its arguments,
// and judges what the clients saw with the validators of those tests.
//
// The keyspace must be empty. The program prints "running", and sends traffic until SIGINT, while
// its caller injects faults. It then prints a summary, and exits with 0 only if every validator has
// passed. A validator that times out has not passed.
//
// The traffic has no compaction. The validators require that a read below a compacted revision
// fails, and Tenure's Compact does nothing.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
)

const checkTimeout = time.Minute

func main() {
	endpoints := os.Args[1:]
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	logger := must(zap.NewDevelopment(zap.AddStacktrace(zap.FatalLevel)))

	clients := client.NewSet(identity.NewIDProvider(), time.Now())
	own := must(clients.NewClient(endpoints))
	first := must(own.Get(context.Background(), "key")).Header.Revision
	fmt.Println("running")
	sendTraffic(logger, clients, endpoints, interrupted.Done())
	last := writeLastKey(own)

	reports := clients.Reports()
	renumber(reports, first)
	requests := asLog(readHistory(endpoints, first+1, last), reports)
	config := validate.Config{ExpectRevisionUnique: workload.ExpectUniqueRevision()}
	result := validate.ValidateAndReturnVisualize(logger, config, reports, requests, checkTimeout)
	printSummary(reports)
	// `result.Error` would also accept a validator that has not run.
	for _, each := range []validate.Result{
		result.Assumptions, result.Linearization.Result, result.Watch, result.Serializable,
	} {
		if each.Status != validate.Success {
			log.Fatalf("not passed: %v", result.Error())
		}
	}
}

// writeLastKey ends the history with a successful write, as the validators require. It returns the
// revision of that write.
func writeLastKey(own *client.RecordingClient) int64 {
	for attempt := 0; ; attempt++ {
		response, err := own.Put(context.Background(), "last", fmt.Sprint(attempt))
		if err == nil {
			return response.Header.Revision
		}
		log.Print(err)
		time.Sleep(100 * time.Millisecond)
	}
}

// printSummary lets the caller see that there was something to judge.
func printSummary(reports []report.ClientReport) {
	var succeeded, revokes, failedWrites, events int
	for _, each := range reports {
		for _, operation := range each.KeyValue {
			request := operation.Input.(model.EtcdRequest)
			switch {
			case operation.Output.(model.MaybeEtcdResponse).Error == "":
				succeeded++
				if request.Type == model.LeaseRevoke {
					revokes++
				}
			case !request.IsRead():
				failedWrites++
			}
		}
		for _, watch := range each.Watch {
			for _, response := range watch.Responses {
				events += len(response.Events)
			}
		}
	}
	fmt.Printf("succeeded=%d revokes=%d failed_writes=%d events=%d\n", succeeded, revokes, failedWrites, events)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
