package manual

import (
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v2"
)

func matches(pattern, text string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// The page has each alert for changefeeds and links with the metrics of its rule, and no other. The health package
// checks the cluster's alerts.
func TestAlertsAreInTheManual(t *testing.T) {
	text := func(name string) []byte { return must(fs.ReadFile(repository(t), "deployments/"+name))(t) }
	want, got := map[string][]string{}, map[string][]string{}
	for _, name := range []string{"cdc", "replay"} {
		var file struct {
			Groups []struct {
				Rules []struct{ Alert, Expr string }
			}
		}
		if err := yaml.Unmarshal(text("alerts/zankv-"+name+".rules.yml"), &file); err != nil {
			t.Fatal(err)
		}
		for _, group := range file.Groups {
			for _, rule := range group.Rules {
				want[rule.Alert] = matches(`zankv_(\w+)`, rule.Expr)
			}
		}
	}
	_, section, _ := strings.Cut(string(text("manual/monitoring.md")), "\n### Changefeeds and links\n")
	section, _, _ = strings.Cut(section, "\n#")
	for row := range strings.Lines(section) {
		for _, alert := range matches("`(ZanKV\\w+)`", row) {
			got[alert] = matches("`([a-z_]+)`", row)
		}
	}
	if len(want) == 0 || !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("monitoring.md has\n%v\nand the rules have\n%v", got, want)
	}
}
