package main

import (
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
)

// renumber shifts all revisions, so that first becomes 1. etcd's model starts there, and a keyspace
// on PostgreSQL starts far above it.
func renumber(reports []report.ClientReport, first int64) {
	by := shift(first - 1)
	for _, each := range reports {
		for i, operation := range each.KeyValue {
			by.request(operation.Input.(model.EtcdRequest))
			each.KeyValue[i].Output = by.response(operation.Output.(model.MaybeEtcdResponse))
		}
		for i := range each.Watch {
			by.watch(&each.Watch[i])
		}
	}
}

// shift is subtracted from revisions.
type shift int64

func (by shift) revision(revision *int64) {
	// Zero stands for no revision.
	if *revision != 0 {
		*revision -= int64(by)
	}
}

func (by shift) request(request model.EtcdRequest) {
	if request.Range != nil {
		by.revision(&request.Range.Revision)
	}
	if request.Txn != nil {
		for i := range request.Txn.Conditions {
			by.revision(&request.Txn.Conditions[i].ExpectedRevision)
		}
	}
}

func (by shift) response(response model.MaybeEtcdResponse) model.MaybeEtcdResponse {
	by.revision(&response.Revision)
	if response.Range != nil {
		by.keys(response.Range.KVs)
	}
	if response.Txn != nil {
		for _, result := range response.Txn.Results {
			by.keys(result.KVs)
		}
	}
	return response
}

func (by shift) keys(keys []model.KeyValue) {
	for i := range keys {
		by.revision(&keys[i].ModRevision)
	}
}

func (by shift) watch(watch *model.WatchOperation) {
	by.revision(&watch.Request.Revision)
	for i := range watch.Responses {
		response := &watch.Responses[i]
		by.revision(&response.Revision)
		for j := range response.Events {
			event := &response.Events[j]
			by.revision(&event.Revision)
			if event.PrevValue != nil {
				by.revision(&event.PrevValue.ModRevision)
			}
		}
	}
}
