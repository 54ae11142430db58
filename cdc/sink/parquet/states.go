package parquet

import (
	"net/url"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/message/label"
)

// setState makes r the row of a record of state. source keeps the partition's name between the rows of
// a file.
func (r *row) setState(m *message.Message, source *event.Line) (err error) {
	if source.Stamp.Namespace == "" {
		if source.Stamp, err = message.StateSource(m.Value); err != nil {
			return err
		}
	}
	source.Time = m.Time
	if *r = rowOf(m, source); m.Kind != message.State && m.Kind != message.StateGone {
		return nil
	}
	key, kind, err := message.StateHead(m.Value)
	r.setKey(key)
	r.Type = kind
	return err
}

// stateLabels returns the labels of a record of state as a URL's query, or "" for another message.
// Its line doesn't tell where the stream continues.
func stateLabels(m *message.Message) string {
	if !m.Kind.OfStates() {
		return ""
	}
	labels := url.Values{}
	for _, l := range label.Append(nil, m) {
		labels.Set(l.Name, l.Value)
	}
	return labels.Encode()
}

// tail returns the end of the stream, given the last line of the file.
func (o *origin) tail(line []byte) (tail message.Tail, err error) {
	if o.state == "" {
		return message.TailOfLine(line)
	}
	labels, err := url.ParseQuery(o.state)
	if err == nil {
		tail.Last, err = label.Read(labels.Get)
	}
	return tail, err
}
