package viakafka

import (
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// No error here is final: a running process goes on by itself once the cause is gone.

// failure returns the error that the operator reads, or nil if err is nil.
func failure(topic string, err error) error {
	if _, known := errors.AsType[*changefeed.Error](err); known || err == nil {
		return err
	}
	e := &changefeed.Error{Stage: changefeed.StageBroker, Code: changefeed.CodeBrokerDown, What: "topic " + topic,
		Err: err}
	unread := fmt.Sprintf("topic %s has a record that can't be read", topic)
	switch {
	case errors.Is(err, errForeign):
		e.Code, e.What = changefeed.CodeSinkDiverged, fmt.Sprintf("topic %s has another format", topic)
		e.Action = "name a topic that only zankv-cdc sync uses; the JSON of a changefeed can't be replayed"
	case errors.Is(err, errNewer), errors.Is(err, event.ErrFormat):
		e.Code, e.What, e.Action = changefeed.CodeSinkDiverged, unread, "upgrade this program"
	case errors.Is(err, errDamaged), errors.Is(err, event.ErrCorrupt):
		e.Code, e.What, e.Action = changefeed.CodeCorrupt, unread, "delete the topic; the producer creates it again"
	}
	return e
}

const producerCommand = "zankv-cdc sync --source HOST:GRPC --target kafka://BROKER/TOPIC"

// misplaced is the error for a topic with the records of another cluster or partition.
func misplaced(topic, format string, args ...any) error {
	return &changefeed.Error{
		Stage: changefeed.StageBroker, Code: changefeed.CodeSinkDiverged,
		What:   "topic " + topic + " " + fmt.Sprintf(format, args...),
		Action: "give each source cluster a TOPIC of its own, which doesn't begin with another one and a dot",
	}
}

// silent is the error for a producer that doesn't write.
func silent(format string, args ...any) *changefeed.Error {
	return &changefeed.Error{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceDown, What: fmt.Sprintf(format, args...),
		Action: "check that the producer runs and reaches the source and the brokers: " + producerCommand,
	}
}

// sourceDown is the error for a call that the source didn't answer.
func sourceDown(err error, format string, args ...any) *changefeed.Error {
	return &changefeed.Error{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceDown, What: fmt.Sprintf(format, args...), Err: err,
	}
}

// known returns an error of this package as what it is, or nil.
func known(err error) *changefeed.Error {
	e, _ := errors.AsType[*changefeed.Error](err)
	return e
}
