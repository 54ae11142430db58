package succession

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/peer/profile"
)

func TestPlan(t *testing.T) {
	feed := func(uri string) []changefeed.Spec {
		return []changefeed.Spec{{ID: "orders", Namespace: "default", SinkURI: uri}}
	}
	const topic = "kafka://broker/orders"
	earlierTurn := feed(topic)
	earlierTurn[0].Takeover = &changefeed.Takeover{Founder: "dc-a", Turn: 1}
	for _, c := range []struct {
		from, to   []changefeed.Spec
		partitions int
		moves      int
		stays      string
	}{
		{feed(topic), nil, 2, 1, ""},
		{feed(topic), earlierTurn, 2, 1, ""},
		{feed(topic), nil, 3, 0, "keys have other partitions in dc-b"},
		{feed(topic), feed(topic), 2, 0, "dc-b has another changefeed with this id and topic"},
		{feed("kafka://broker/{cluster}"), feed("kafka://broker/{cluster}"), 2, 0, ""},
		{feed("nats://server/orders"), nil, 2, 0, "only Kafka can fence"},
		{feed("file:///archive"), nil, 2, 0, "belongs to one cluster's log"},
		{feed("file:///archive"), feed("file:///archive"), 2, 0, ""},
	} {
		moves, stays := Plan(&profile.Profile{Cluster: "dc-a", Partitions: 2, Changefeeds: c.from},
			&profile.Profile{Cluster: "dc-b", Partitions: c.partitions, Changefeeds: c.to})
		if len(moves) != c.moves || (len(stays) == 0) != (c.stays == "") || !strings.Contains(fmt.Sprint(stays), c.stays) {
			t.Errorf("%s with %d partitions: %d moves and %v, want %d and %q",
				c.from[0].SinkURI, c.partitions, len(moves), stays, c.moves, c.stays)
		}
	}
}

func TestWhichSuccessorsBeginAtTheOpening(t *testing.T) {
	opened := map[string][]string{"default": {"2-5", "2-7"}, "default_db1": {"2-1", "2-2"}, "other": {"1-1"}}
	for want, all := range map[string][]Move{
		"map[default:0=2-5,1=2-7]": {
			{Drained: true}, {Drained: true, Spec: changefeed.Spec{OnGap: changefeed.GapFail}},
			{Drained: true, Spec: changefeed.Spec{Handover: true, OnGap: changefeed.GapSnapshot}},
		},
		"map[default:0=2-5,1=2-7 default_db1:0=2-1,1=2-2]": {
			{Drained: true, Spec: changefeed.Spec{Handover: true, AllDatabases: true}},
		},
		"map[]": {
			{Drained: true, Spec: changefeed.Spec{OnGap: changefeed.GapSnapshot}},
			{Drained: true, Spec: changefeed.Spec{Records: changefeed.States}}, {Spec: changefeed.Spec{Handover: true}},
			{Drained: true, Spec: changefeed.Spec{Handover: true, Masks: []changefeed.Mask{{}}}},
		},
	} {
		for _, m := range all {
			m.From, m.Spec.Namespace = "dc-a", "default"
			if got := m.Successor(opened).Takeover; fmt.Sprint(got.After) != want || got.Founder != "dc-a" {
				t.Errorf("%+v: got %+v, want %s", m, got, want)
			}
		}
	}
}

// The topic of database 1 began between two growths, and that of database 2 after both.
func TestLayoutMoves(t *testing.T) {
	ns := &meta.Namespace{Name: "default", Partitions: 4, Growths: []meta.Growth{
		{Growth: event.Growth{From: 1, To: 2, Time: 10}}, {Growth: event.Growth{From: 2, To: 4, Time: 20}},
	}}
	spec := changefeed.Spec{ID: "f", Namespace: "default", SinkURI: "kafka://b:1", Records: changefeed.States}
	feeds := []changefeed.Spec{spec, spec.Child(1), spec.Child(2)}
	feeds[1].Created, feeds[2].Created = 15, 25
	from := profile.Of("dc-a", ns, feeds)
	moves, _ := Plan(from, profile.Of("dc-b", ns, nil))
	spec.Takeover = &changefeed.Takeover{Founder: "dc-a"}
	AdoptLayout(&spec, map[string]*profile.Profile{"dc-a": from})
	want := map[string]uint32{"default": 1, feeds[1].Namespace: 2}
	for _, got := range []changefeed.Spec{moves[0].Successor(nil), spec} {
		if !maps.Equal(got.Layout, want) {
			t.Errorf("got %v, want %v", got.Layout, want)
		}
	}
}

func TestReportedLoginsNeedConfirmation(t *testing.T) {
	const login = "?sasl=plain&user=u&password-file=/etc/kafka"
	const oauth = "kafka://a:1/t?sasl=oauthbearer&client-id=c&client-secret-env=S&login-url=https://"
	for _, c := range []struct {
		reported, named string
		moves           int
	}{
		{"kafka://a:1/t?tls=true&ca=/etc/ca", "", 1},
		{"kafka://a:1/t" + login, "kafka://b:1,a:1/other" + login, 1},
		{oauth + "a", oauth + "a", 1},
		{"kafka://a:1/t" + login, "", 0},
		{"kafka://a:1/t?tls=true&cert=/etc/c&key=/etc/k", "", 0},
		{"kafka://a:1,b:1/t" + login, "kafka://a:1/t" + login, 0},
		{"kafka://a:1/t" + login + ".token", "kafka://a:1/t" + login, 0},
		{"kafka://a:1/t" + login, "kafka://a:1/t" + login + "&tls=true", 0},
		{"kafka://a:1/t%3F" + login[1:], "", 0},
		{oauth + "b", oauth + "a", 0},
	} {
		reported := []Move{{From: "dc-a", Spec: changefeed.Spec{SinkURI: c.reported}}}
		byOption, stays := Confirm(reported, &profile.Profile{}, []string{c.named})
		byFeed, _ := Confirm(reported, &profile.Profile{Changefeeds: []changefeed.Spec{{SinkURI: c.named}}}, nil)
		if len(byOption) != c.moves || len(byFeed) != c.moves || len(stays) != 1-c.moves {
			t.Errorf("%+v: %d moves by the option, %d by a changefeed, and %v", c, len(byOption), len(byFeed), stays)
		}
	}
}
