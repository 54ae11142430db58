package kafka

import (
	"cmp"
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// This file lets the changefeeds of several clusters write one stream, in turns. DESIGN.md has the reasons.

// sharesStream reports whether a record's cluster may have written into our stream. The records within a
// batch name no turn, so after a takeover the batch's last record decides.
func (id *identity) sharesStream(r *record) bool {
	switch {
	case r.changefeed == "":
		return r.cluster == id.cluster || id.turn > 0
	case cmp.Or(r.founder, r.cluster) != id.founder:
		return false
	}
	return r.cluster == id.cluster || r.turn != id.turn
}

// noteTurn records which cluster's turn a record belongs to.
func (t *tail) noteTurn(r *record, foreign bool) {
	switch {
	case r.changefeed == "":
	case foreign && r.cluster != t.own.cluster:
		t.stranger = cmp.Or(r.founder, r.cluster)
	case foreign:
	case r.turn > t.own.turn:
		t.successor = r.cluster
	case r.fence:
	case r.turn < t.own.turn:
		t.predecessor, t.predecessorTurn = r.cluster, r.turn
	default:
		t.predecessor = ""
	}
}

// forWriter returns the end of the stream. store is the topic's id.
func (t *tail) forWriter(store string) message.Tail {
	if t.predecessor != "" { // none of our records was lost, so a checkpoint stays valid
		return message.Tail{
			Inherited: t.last, InheritedFrom: t.predecessor, InheritedTurn: t.predecessorTurn,
			Expired: true, Store: store,
		}
	}
	return message.Tail{Last: t.last, Expired: t.expired, Store: store}
}

func (t *tail) takenOver(at string) *changefeed.Error {
	return &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeSinkDiverged, Final: true,
		What: fmt.Sprintf("cluster %s has taken over %s", t.successor, at),
		Action: fmt.Sprintf("Remove the changefeed in this cluster: zankv-cdc changefeed remove -c %s. "+
			"A switchover with --changefeeds brings it back.", t.own.changefeed),
	}
}

// remedy returns the action for a partition that has another stream.
func (t *tail) remedy() string {
	if t.stranger == "" {
		return actionForeign
	}
	return fmt.Sprintf("To continue that stream, create the changefeed with the same id and --take-over %s. %s",
		t.stranger, actionForeign)
}

// peek reads the end of a partition, and fences nobody.
func (s *Sink) peek(ctx context.Context, own identity, at place) (*tail, error) {
	c := batchReader{cluster: s.cluster, topic: at.topic, partition: at.partition}
	end, err := c.end(ctx)
	if err != nil {
		return nil, problem(err, "partition %d of topic %s: asking where it ends", at.partition, at.topic)
	}
	t := newTail(own)
	return t, (&stream{sink: s, topic: at.topic, partition: at.partition}).readTail(ctx, t, end)
}

const actionLayout = "A topic continues only in a namespace with as many partitions as its last writer had. If that " +
	"has grown, both clusters and the tools need release 1.3.0 or later. Otherwise name another topic."

// refuseOtherStream returns an error if the sink's changefeed would fail because another cluster writes a
// topic, or because that has another layout. It looks at the first partition.
func (s *Sink) refuseOtherStream(ctx context.Context, cluster, topic string, partitions uint32) error {
	own := identityOf(&changefeed.Target{Spec: s.spec, Cluster: cluster})
	own.spread = topic // the partition may have records of all partitions
	t, err := s.peek(ctx, own, place{topic, 0})
	if err != nil {
		return err
	}
	if t.successor != "" {
		t.stranger = own.founder
	}
	if n := t.relatives.partitions; t.stranger == "" && (n > partitions || n > 0 && len(s.spec.Layout) == 0) {
		e := t.relatives.outgrown("topic " + topic)
		e.Code, e.Final, e.Action = changefeed.CodeSinkUnfit, true, actionLayout
		return e
	}
	if t.stranger == "" {
		return nil
	}
	return &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeSinkUnfit, Final: true, Action: t.remedy(),
		What: fmt.Sprintf("topic %s has the stream of another cluster's changefeed", topic),
	}
}

// fenceAll takes over every partition that the predecessor has written to. Otherwise it could go on where
// this cluster has no key.
func (a *spread) fenceAll(ctx context.Context) error {
	l, err := a.listing(ctx)
	if err != nil {
		return err
	}
	all := map[place][]message.Message{}
	for at := range l.ends {
		if a.sink.config.byTable() { // another topic's name may fit too
			l.own.spread = at.topic
			t, err := a.sink.peek(ctx, l.own, at)
			if err != nil && judge(err).code != changefeed.CodeBrokerAuth {
				return err
			}
			if err != nil || t.other != "" || t.opener != "" || !t.found && t.opened < 0 {
				continue
			}
		}
		all[at] = nil
	}
	return a.takeOver(ctx, all)
}
