package remedy

import (
	"regexp"
	"strings"
	"testing"
)

// The brackets show what is added.
func TestComplete(t *testing.T) {
	added := regexp.MustCompile(`\[.*?\]`)
	for id, texts := range map[string][]string{
		"": {
			"then: zankv-cdc changefeed accept-gap -c f[ --nodes a:1,b:1]. Or run zankv-cdc doctor --nodes c:1",
			"(zankv-cdc checkpoint set[ --nodes a:1,b:1]), or name another node with --nodes",
			"placedriver ctl partition recover[ --driver d:1] default-0; placedriver ctl health[ --driver d:1] says",
			`{"action": "see zankv-repair status[ --clusters a:1]", "reason": "--nodes"}`,
			"zankv-cdc sync[ --source a:1,b:1] --target c:1",
			"start zankv-cdc import on db1 again, or zankv-cdc import[ --nodes a:1,b:1] --abort",
			"zankv-repair undo --from 2-7 --nodes c:1", "zankv-cdc changefeed create --help", "run by zankv-cdc sync",
			"run `placedriver ctl namespace set n --x=1` in dc-b", "placedriver ctl upgrade formats in the target",
		},
		"dc-b": {"run `placedriver ctl namespace set[ --driver d:1] n` in dc-b, run `placedriver ctl health` in dc-a"},
	} {
		for _, text := range texts {
			c, want := Cluster{"a:1,b:1", "d:1"}, strings.NewReplacer("[", "", "]", "").Replace(text)
			if got := c.CompleteIn(id, added.ReplaceAllString(text, "")); got != want || c.CompleteIn(id, got) != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		}
	}
}
