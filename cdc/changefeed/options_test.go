package changefeed_test

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
)

// Options that contradict each other, or the sink, are refused with the reason.
func TestOptions(t *testing.T) {
	hide := func(path string) func(*changefeed.Spec) {
		return func(s *changefeed.Spec) { s.Records, s.Masks = changefeed.States, []changefeed.Mask{{Path: path}} }
	}
	masked := func(uri string) func(*changefeed.Spec) {
		return func(s *changefeed.Spec) {
			s.SinkURI, s.Masks = uri, []changefeed.Mask{{Path: "a:b"}}
			s.Records = s.FittingRecords()
		}
	}
	for name, c := range map[string]struct {
		change func(*changefeed.Spec)
		want   string // a part of the error; "" for none
	}{
		"large values":          {func(s *changefeed.Spec) { s.Large = changefeed.Reference }, ""},
		"large states":          {func(s *changefeed.Spec) { s.Records, s.Large = changefeed.States, changefeed.Fail }, ""},
		"large, unknown":        {func(s *changefeed.Spec) { s.Large = "drop" }, "want split, skip-value, fail or reference"},
		"large states in parts": {func(s *changefeed.Spec) { s.Records, s.Large = changefeed.States, changefeed.Split }, "records of changes only"},
		"large files":           {func(s *changefeed.Spec) { s.SinkURI, s.Large = "file:///a", changefeed.SkipValue }, "any size"},
		"large, in an envelope": {func(s *changefeed.Spec) { s.Format, s.Large = changefeed.Debezium, changefeed.SkipValue }, "needs records of state"},
		"references in schemas": {func(s *changefeed.Spec) {
			s.Records, s.Schemas, s.Large = changefeed.States, true, changefeed.Reference
		}, "schemas"},
		"partitioner":              {func(s *changefeed.Spec) { s.Records, s.Partitioner = changefeed.States, changefeed.Murmur2 }, ""},
		"partitioner, unknown":     {func(s *changefeed.Spec) { s.Records, s.Partitioner = changefeed.States, "crc32" }, "want murmur2"},
		"partitioner of changes":   {func(s *changefeed.Spec) { s.Partitioner = changefeed.Murmur2 }, "only records of state can have a partitioner"},
		"topics for tables":        {func(s *changefeed.Spec) { s.Records, s.SinkURI = changefeed.States, "kafka://a:1/x-{table}" }, ""},
		"topics for changes":       {func(s *changefeed.Spec) { s.SinkURI = "kafka://a:1/x-%7Btable%7D" }, "a topic for each table"},
		"mask":                     {hide("user:*:email"), ""},
		"mask without a field":     {hide("user:"), "want PATTERN:FIELD"},
		"mask without a colon":     {hide("email"), "want PATTERN:FIELD"},
		"masked changes":           {func(s *changefeed.Spec) { s.Masks = []changefeed.Mask{{Path: "a:b"}} }, "only records of state can have masks"},
		"masks in Redis":           {masked("redis://a/s"), ""},
		"masks in Parquet":         {masked("s3://b/p?format=parquet"), ""},
		"masks in a bucket":        {masked("s3://b/p"), "can have masks, and they can't go to s3://"},
		"masks in files":           {masked("file:///a"), "can have masks, and they can't go to file://"},
		"states to a cluster":      {func(s *changefeed.Spec) { s.Records, s.SinkURI = changefeed.States, "zankv://a:1" }, "can't go to zankv://"},
		"schemas in NATS":          {func(s *changefeed.Spec) { s.Records, s.Schemas, s.SinkURI = changefeed.States, true, "nats://a/s" }, "kafka:// only"},
		"options that got lost":    {func(s *changefeed.Spec) { s.Runner = "nodes:masks" }, "options (masks) got lost"},
		"a runner that is unknown": {func(s *changefeed.Spec) { s.Runner = "cron" }, "runner"},
	} {
		s := changefeed.Spec{ID: "f", Namespace: "default", SinkURI: "kafka://a:1/t"}
		s.SetDefaults()
		c.change(&s)
		if err := s.Validate(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// The runner names the options that an earlier release must know. Without any, earlier releases run
// the changefeed too. Whoever needs records of state gets them.
func TestFittingRunner(t *testing.T) {
	for _, c := range []struct {
		spec    changefeed.Spec
		runner  string
		records changefeed.Records
	}{
		{changefeed.Spec{SinkURI: "kafka://a:1/t"}, changefeed.RunByNodes, changefeed.Changes},
		{changefeed.Spec{SinkURI: "kafka://a:1/t", Records: changefeed.States}, changefeed.RunByStateNodes, changefeed.Changes},
		{changefeed.Spec{SinkURI: "kafka://a:1/t", Large: changefeed.Fail}, "nodes:large", changefeed.Changes},
		{changefeed.Spec{SinkURI: "kafka://a:1/{table}", Partitioner: changefeed.Murmur2, Masks: make([]changefeed.Mask, 1)}, "nodes:masks+partitioner+tables", changefeed.States},
		{changefeed.Spec{SinkURI: "kafka://a:1/t?sasl=OAuthBearer&token-file=/t"}, "nodes:oauth", changefeed.Changes},
		{changefeed.Spec{SinkURI: "redis://a/s", Format: changefeed.Debezium}, changefeed.RunByNodes, changefeed.Changes},
		{changefeed.Spec{SinkURI: "redis://a/s", Records: changefeed.States, OldValue: true}, "nodes:old-value+state-lines", changefeed.States},
		{changefeed.Spec{SinkURI: "zankv://a:1", Runner: changefeed.RunBySyncer}, changefeed.RunBySyncer, changefeed.Changes},
	} {
		if got := c.spec.FittingRunner(); got != c.runner || c.spec.FittingRecords() != c.records {
			t.Errorf("%+v: runner %q, records %s", c.spec, got, c.spec.FittingRecords())
		}
	}
}

func TestParseMask(t *testing.T) {
	for text, want := range map[string][4]string{
		`u:*:a:b=x:y=z`: {"u:*:a", "b", "x:y=z", "nodes:masks"},
		`u\:*:a\=b`:     {`u\:*`, `a\=b`, "", "nodes:masks"},
		`u:\\:b`:        {`u:\\`, "b", "", "nodes:masks"},
		`u:*:a\:b\:=x`:  {"u:*", `a\:b\:`, "x", "nodes:masks+mask-fields"},
	} {
		m := changefeed.ParseMask(text, false)
		key, field, _ := m.Cut()
		spec := changefeed.Spec{Masks: []changefeed.Mask{m}}
		if got := [4]string{key, field, m.Text, spec.FittingRunner()}; got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
