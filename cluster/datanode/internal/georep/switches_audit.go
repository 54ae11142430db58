package georep

import (
	"context"
	"maps"
	"slices"

	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// auditSwitches describes each namespace's call for the audit log. The status of the answer is 200 even if all
// of them were refused.
func auditSwitches(ctx context.Context, asks map[string]nodeapi.Switch, results map[string]nodeapi.Switched) {
	for _, name := range slices.Sorted(maps.Keys(asks)) {
		result, known := results[name]
		if !known {
			result.Error = "no such namespace"
		}
		for _, p := range result.Partitions {
			if result.Error == "" && p.Error != "" {
				result.Error = "not every partition has answered: " + p.Error
			}
		}
		r := request{Request: primacy.Request{Call: asks[name].Call}, Await: asks[name].Await}
		r.audit(ctx, name, result.Refusal, result.Error)
	}
}

// audit describes a request and its outcome for the audit log.
func (r *request) audit(ctx context.Context, namespace string, refusal *primacy.Refusal, failure string) {
	details := map[string]any{"namespace": namespace, "kind": "read", "outcome": "done"}
	switch {
	case r.Call != nil:
		details["kind"], details["force"] = r.Call.Kind, r.Call.Force
		if to := r.Call.To.Cluster; to != "" {
			details["to"] = to
		}
	case r.Order != nil:
		details["kind"], details["closed"] = "order", r.Order.Closed
	case r.Await != nil:
		details["kind"] = "await"
	}
	switch {
	case refusal != nil:
		details["outcome"], failure = "refused", refusal.Reason
	case failure != "":
		details["outcome"] = "failed"
	}
	audit.Describe(ctx, details, failure)
}
