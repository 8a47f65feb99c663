package main

import (
	"context"
	"log"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
)

// changes are the events of one revision.
type changes []*clientv3.Event

func (events changes) hasPut() bool {
	return slices.ContainsFunc(events, func(it *clientv3.Event) bool { return it.Type == clientv3.EventTypePut })
}

// readHistory returns the changes of each revision from first to last.
func readHistory(endpoints []string, first, last int64) []changes {
	watcher := must(clientv3.New(clientv3.Config{Endpoints: endpoints}))
	defer watcher.Close()
	history := make([]changes, last-first+1)
	options := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithRev(first), clientv3.WithPrevKV()}
	for response := range watcher.Watch(context.Background(), "", options...) {
		check(response.Err())
		for _, event := range response.Events {
			if revision := event.Kv.ModRevision; revision <= last {
				history[revision-first] = append(history[revision-first], event)
			}
		}
		if history[last-first] != nil {
			return history
		}
	}
	log.Fatal("the watch of the history has ended early")
	return nil
}

// asLog returns requests that would write the same history. etcd's tests read the requests from the
// members' log files. Without them, the validators of watches and of past revisions do not run, and
// each failed write doubles the search for a linearization.
//
// A history does not show whether a Delete or a LeaseRevoke has removed a key, and the validators
// would blame a client's Delete for each one in the log. So a revision without a put becomes the
// revoke of a made-up lease. The failed Deletes go last, where they may take effect at any time.
func asLog(history []changes, reports []report.ClientReport) []model.EtcdRequest {
	type write struct {
		key      string
		revision int64
	}
	var requests []model.EtcdRequest
	leases := map[write]int64{}
	for i, events := range history {
		if !events.hasPut() {
			id := int64(i + 1)
			grant := model.LeaseGrantRequest{LeaseID: id}
			requests = append(requests, model.EtcdRequest{Type: model.LeaseGrant, LeaseGrant: &grant})
			for _, event := range events {
				leases[write{string(event.Kv.Key), event.PrevKv.ModRevision}] = id
			}
		}
	}
	for i, events := range history {
		if !events.hasPut() {
			revoke := model.LeaseRevokeRequest{LeaseID: int64(i + 1)}
			requests = append(requests, model.EtcdRequest{Type: model.LeaseRevoke, LeaseRevoke: &revoke})
			continue
		}
		var txn model.TxnRequest
		for _, event := range events {
			lease := leases[write{string(event.Kv.Key), event.Kv.ModRevision}]
			txn.OperationsOnSuccess = append(txn.OperationsOnSuccess, asOperation(event, lease))
		}
		requests = append(requests, model.EtcdRequest{Type: model.Txn, Txn: &txn})
	}
	return append(requests, failedDeletes(reports)...)
}

func asOperation(event *clientv3.Event, lease int64) model.EtcdOperation {
	key := string(event.Kv.Key)
	if event.Type == clientv3.EventTypeDelete {
		return model.EtcdOperation{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: key}}
	}
	put := model.PutOptions{Key: key, Value: model.ToValueOrHash(string(event.Kv.Value)), LeaseID: lease}
	return model.EtcdOperation{Type: model.PutOperation, Put: put}
}

func failedDeletes(reports []report.ClientReport) []model.EtcdRequest {
	var requests []model.EtcdRequest
	for _, each := range reports {
		for _, operation := range each.KeyValue {
			request := operation.Input.(model.EtcdRequest)
			if request.Type != model.Txn || operation.Output.(model.MaybeEtcdResponse).Error == "" {
				continue
			}
			if all := request.Txn.AllOperations(); len(all) == 1 && all[0].Type == model.DeleteOperation {
				requests = append(requests, request)
			}
		}
	}
	return requests
}
