package health

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v2"
)

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// sources returns the text of this package's code, and that of its tests.
func sources(t *testing.T) (code, tests string) {
	t.Helper()
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			tests += read(t, name)
		} else {
			code += read(t, name)
		}
	}
	return code, tests
}

type rule struct {
	Alert, Expr string
	Labels      map[string]string
}

// codes returns the codes that the rule asks for.
func (r rule) codes() []string {
	if r.Expr == "zankv_node_ready == 0" {
		return []string{string(Starting)}
	}
	if m := regexp.MustCompile(`zankv_health_finding\{code=~?"([^"]*)"`).FindStringSubmatch(r.Expr); m != nil {
		return strings.Split(m[1], "|")
	}
	return nil
}

func rules(t *testing.T) []rule {
	t.Helper()
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal([]byte(read(t, "../../../deployments/alerts/zankv-cluster.rules.yml")), &file); err != nil {
		t.Fatal(err)
	}
	return file.Groups[0].Rules
}

// TestEveryCodeIsCovered checks that each code in this package's source has a test, a row in the
// manual, and the alert rule that the row names. It also checks that neither has other codes.
func TestEveryCodeIsCovered(t *testing.T) {
	source, tests := sources(t)
	manual, all := read(t, "../../../deployments/manual/monitoring.md"), rules(t)
	type row struct{ severity, alert string }
	rows := map[string]row{}
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\| (critical|warning)[^|]* \\| `(ZanKV\\w+)` \\| .+ \\| .+ \\|$").FindAllStringSubmatch(manual, -1) {
		rows[m[1]] = row{m[2], m[3]}
	}
	declared := map[string]bool{}
	for _, m := range regexp.MustCompile(`(\w+)\s+(?:Code = |= Code\()"([^"]*)"`).FindAllStringSubmatch(source, -1) {
		name, code := m[1], m[2]
		if declared[code] {
			t.Errorf("%s is declared twice", code)
		}
		declared[code] = true
		if !regexp.MustCompile(`\b(` + name + `|` + code + `)\b`).MatchString(tests) {
			t.Errorf("%s: no test of this package finds it", code)
		}
		r, listed := rows[code]
		i := slices.IndexFunc(all, func(one rule) bool { return one.Alert == r.alert && slices.Contains(one.codes(), code) })
		switch {
		case !listed:
			t.Errorf("%s: monitoring.md has no row | `code` | severity | `alert` | it says | what to do |", code)
		case i < 0:
			t.Errorf("%s: no rule %s asks for it", code, r.alert)
		case all[i].Labels["severity"] != r.severity && Code(code) != Starting: // a start that doesn't end is critical
			t.Errorf("%s is %s in the manual, and %s is %s", code, r.severity, r.alert, all[i].Labels["severity"])
		}
	}
	for code := range rows {
		if !declared[code] {
			t.Errorf("monitoring.md has a row for %s, which is no code", code)
		}
	}
	for _, r := range all {
		if !strings.Contains(manual, "`"+r.Alert+"`") {
			t.Errorf("monitoring.md doesn't name %s", r.Alert)
		}
		for _, code := range r.codes() {
			if !declared[code] {
				t.Errorf("%s asks for %s, which is no code", r.Alert, code)
			}
		}
	}
}
