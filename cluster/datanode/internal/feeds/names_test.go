package feeds

import (
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
)

func TestChangefeedsThatNeedNames(t *testing.T) {
	for _, c := range []struct {
		spec changefeed.Spec
		want bool
	}{
		{changefeed.Spec{SinkURI: "kafka://b/t", Filter: changefeed.Filter{Tables: []string{"t"}}}, false},
		{changefeed.Spec{SinkURI: "file:///archive"}, false},
		{changefeed.Spec{SinkURI: "kafka://b/t?tombstones=true"}, true},
		{changefeed.Spec{SinkURI: "kafka://b/t", Format: changefeed.Debezium}, true},
		{changefeed.Spec{SinkURI: "nats://b/t", Records: changefeed.States}, true},
	} {
		if needsNames(&c.spec) != c.want {
			t.Errorf("%+v: want %v", c.spec, c.want)
		}
	}
}
