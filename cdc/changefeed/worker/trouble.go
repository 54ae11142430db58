package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// Ends of an attempt. All but errCompacted also end the worker.
var (
	errStop      = errors.New("changefeed worker: told to stop")
	errLost      = errors.New("changefeed worker: the claim was lost")
	errLate      = errors.New("changefeed worker: the sink didn't take everything in time")
	errFinished  = errors.New("changefeed worker: the end was reached")
	errCompacted = errors.New("changefeed worker: the position in the log was lost")
)

// actionAnew gives the complete state to the sink and to its readers.
const actionAnew = "write a snapshot into the same sink (zankv-cdc checkpoint set -c ID --partition all " +
	"--snapshot), or name a new topic or directory (zankv-cdc changefeed update -c ID --sink-uri URI)"

// actions says what to do about a cause if the error itself doesn't.
var actions = map[changefeed.Code]string{
	changefeed.CodeSourceDown: "check that the partition has replicas that serve: see placedriver ctl health, " +
		"and the nodes' logs",
	changefeed.CodeHistory: "the cluster was restored or rebuilt, or its namespace recreated: pause the " +
		"changefeed, then " + actionAnew + ", and resume",
	changefeed.CodeCorrupt:         "compare the partition's replicas, and restore the one that is damaged",
	changefeed.CodeBrokerDown:      "check that the broker is up and can be reached from this process",
	changefeed.CodeBrokerSlow:      "check the broker: load, disk, replicas that are slow to follow",
	changefeed.CodeBrokerThrottled: "raise the broker's quota of this client",
	changefeed.CodeBrokerStorage: "check that the broker's disks have room, and that enough replicas are in sync " +
		"(min.insync.replicas)",
	changefeed.CodeBrokerAuth:      "correct the credentials, or the rights that the broker gives them, then resume",
	changefeed.CodeTopic:           "create the topic as the changefeed wants it, or name another, then resume",
	changefeed.CodeMessageTooLarge: "raise the topic's max.message.bytes, then resume",
	changefeed.CodeSinkConfig:      "correct the sink URI, then resume",
	changefeed.CodeSinkStorage:     "check that the files' disk has room and can be written",
	changefeed.CodeSinkDiverged:    "pause the changefeed, then " + actionAnew + ", and resume",
	changefeed.CodeTargetDown: "check that the target's nodes are up, that its partitions have leaders, and " +
		"that this process reaches their gRPC port; the changefeed keeps retrying",
	changefeed.CodeTargetOverload: "check the target's nodes: load, disk, lagging replicas; raise " +
		"replay_memory_bytes if they lack memory",
	changefeed.CodeTargetWaits: "check that the third cluster's own syncer runs: it brings the missing change",
	changefeed.CodeTargetGap: "nothing, if it continues by itself; otherwise the target was restored: forget " +
		"the sender there, so that a full sync follows",
	changefeed.CodeTargetConfig: "create the namespace in the target cluster, or correct the sink URI; it keeps " +
		"retrying",
	changefeed.CodeTargetRefused: "follow the target's message, and compare the releases of both clusters",
	changefeed.CodeNeedsSync:     "nothing: a full sync follows by itself",
	changefeed.CodeClock: "set the clocks of both clusters' machines (NTP); the target tolerates " +
		"max_clock_offset",
	changefeed.CodeRegistry: "check that etcd is up and can be reached from this process",
	changefeed.CodeInternal: "report it with the log of the process that ran it; resume to try again",
}

// inboundActions replace other actions for a changefeed whose log is a topic.
var inboundActions = map[changefeed.Code]string{
	changefeed.CodeLogCompacted: "nothing now, a full sync follows if the producer runs; let the log's topic keep more " +
		"(retention.ms, retention.bytes)",
	changefeed.CodeSourceSlow: "check the brokers, their quota (consumer_byte_rate), " +
		"and the network between them and this process; during a full sync, also run zankv-cdc doctor in the source",
}

// troubleOf converts an error for people.
func troubleOf(id string, err *changefeed.Error) *changefeed.Trouble {
	t := &changefeed.Trouble{Stage: err.Stage, Code: err.Code, Reason: direct.Plain(err.Error()), Action: err.Action}
	if t.Action == "" {
		t.Action = actions[err.Code]
	}
	t.Action = strings.ReplaceAll(t.Action, " -c ID ", " -c "+id+" ")
	if err.Final && t.Action == "" {
		t.Action = fmt.Sprintf("zankv-cdc changefeed resume -c %s, when the cause is gone", id)
	}
	return t
}

// advised returns err with the action for a link whose log doesn't continue its sink. A checkpoint that is set by
// hand wouldn't help, because the sink's own position decides. err may be nil.
func (w *worker) advised(err *changefeed.Error) *changefeed.Error {
	if err == nil || err.Action != "" || !w.spec.IsLink() ||
		err.Code != changefeed.CodeHistory && err.Code != changefeed.CodeSinkDiverged {
		return err
	}
	reset := "make the target forget the source"
	if told := w.meter.Reset.Load(); told != nil {
		reset = *told
	}
	advised := *err
	advised.Action = fmt.Sprintf("if the source was restored, the link needs a full sync. Pause it: "+
		"zankv-cdc changefeed pause -c %s; %s; resume it: zankv-cdc changefeed resume -c %[1]s",
		cmp.Or(w.spec.Parent, w.spec.ID), reset)
	return &advised
}

// asError returns err as a *changefeed.Error. An error without a known cause counts as a bug.
func asError(err error) *changefeed.Error {
	if known, ok := errors.AsType[*changefeed.Error](err); ok {
		return known
	}
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, What: "the sink failed and named no cause", Err: err}
}

// sourceError returns a source's error with its cause, or errCompacted if the log no longer has the
// place.
func (w *worker) sourceError(err error) error {
	var known *changefeed.Error
	if errors.As(err, &known) {
		return known
	}
	e := &changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceDown, What: fmt.Sprintf("the feed of %s-%d can't be read", w.spec.Namespace, w.partition), Err: err}
	var problem *feed.Error
	switch {
	case errors.As(err, &problem) && problem.Kind == feed.Compacted:
		return fmt.Errorf("%w: %w", errCompacted, err)
	case errors.As(err, &problem) && problem.Kind == feed.Mismatch:
		e.Code, e.Final = changefeed.CodeHistory, true
	case errors.As(err, &problem) && problem.Kind == feed.Ahead:
		// Restarted replicas may not know yet what they had committed. If it lasts, the log really
		// ends there.
		e.Code, e.Final = changefeed.CodeHistory, w.failingFor() > patience
		e.What = fmt.Sprintf("the log of %s-%d ends before the changefeed's position", w.spec.Namespace, w.partition)
	case isUnknown(err):
		e.Final = w.failingFor() > patience
		e.What = fmt.Sprintf("%s-%d isn't known", w.spec.Namespace, w.partition)
		e.Action = "create the namespace, or bring it back if it was deleted, then resume; or remove the changefeed"
	case errors.Is(err, event.ErrCorrupt):
		e.Code, e.What = changefeed.CodeCorrupt, fmt.Sprintf("the feed of %s-%d is invalid",
			w.spec.Namespace, w.partition)
	}
	return e
}

// isUnknown reports whether err says that the namespace or partition doesn't exist.
func isUnknown(err error) bool {
	var problem *feed.Error
	return errors.Is(err, feed.ErrUnknown) || errors.As(err, &problem) && problem.Kind == feed.Unknown
}

// ended returns the cause of ctx's end if it has ended, because err is then only a consequence.
// Otherwise it returns err.
func ended(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// guard calls f and converts a panic to an error.
func (w *worker) guard(what string, f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			w.log.Error("a changefeed worker panicked", "in", what, "panic", p, "stack", string(debug.Stack()))
			err = &changefeed.Error{Code: changefeed.CodeInternal, Final: true, What: fmt.Sprintf("%s panicked: %v", what, p)}
		}
	}()
	return f()
}
