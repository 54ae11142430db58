package label

import (
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// Tail returns the end of a sink's stream, given the labels and the value of its last message. If
// that message is of another changefeed or partition than the target's, or no changefeed wrote it, the error is a
// *changefeed.Error. where names the stream for people.
func Tail(t *changefeed.Target, where string, get func(name string) string, value []byte) (message.Tail, error) {
	last, err := Read(get)
	if err != nil {
		return message.Tail{}, foreign(where, "entries of other programs", err)
	}
	if err := CheckWriter(t, where, get(Writer)); err != nil {
		return message.Tail{}, err
	}
	last.Value = value
	if last.Total != 0 {
		return message.Tail{Last: last}, nil
	}
	var p event.Parser
	var l event.Line
	if last.Kind.OfStates() {
		l.Stamp, err = message.StateSource(value)
	} else {
		err = p.Parse(value, &l)
	}
	if err != nil {
		return message.Tail{}, foreign(where, "entries of other programs", err)
	}
	if s := &l.Stamp; s.Cluster != t.Cluster || s.Namespace != t.Spec.Namespace || s.Partition != t.Partition {
		return message.Tail{}, foreign(where, fmt.Sprintf("the changes of cluster %s, namespace %s, partition %d", s.Cluster, s.Namespace, s.Partition), nil)
	}
	return message.Tail{Last: last}, nil
}

// WriterOf returns the label Writer for a target's messages.
func WriterOf(t *changefeed.Target) string { return t.Cluster + "/" + t.Spec.ID }

// CheckWriter returns a *changefeed.Error if the label Writer names another changefeed than the
// target's. Each would continue after the other's last message, and skip its own changes up to there.
func CheckWriter(t *changefeed.Target, where, writer string) error {
	if writer == "" || writer == WriterOf(t) {
		return nil
	}
	return foreign(where, fmt.Sprintf("the stream of changefeed %.300s, not that of %s", writer, WriterOf(t)), nil)
}

func foreign(where, what string, err error) error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkDiverged, Final: true, What: where + " has " + what, Err: err,
		Action: "Name a place in the sink's URI that nothing else writes to."}
}
