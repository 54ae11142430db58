package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const inTOML = `# 调度节点
cluster_id = "a"
cluster_leadership_addresses = "http://127.0.0.1:2379,http://127.0.0.2:2379"
http_address = '127.0.0.1:18002' # beside the first one
learner_role="role_log_syncer"
filter_namespaces = ""
profile_port = "6667"
log_dir = ""
auto_balance_and_migrate = true
balance_interval = [
	"22",
	"5",
]
replace_after_seconds = 2_000_000
`

func loadTOML(t *testing.T, text string) (*Config, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "placedriver.conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(file)
	if err != nil {
		return nil, err
	}
	return c, c.Validate()
}

// TestTOML: a file means the same in both formats, however an editor has saved it.
func TestTOML(t *testing.T) {
	const inJSON = `{"cluster_id":"a","cluster_leadership_addresses":["http://127.0.0.1:2379","http://127.0.0.2:2379"],
		"http_address":"127.0.0.1:18002","learner_role":"role_log_syncer","log_dir":"","profile_port":6667,
		"auto_balance_and_migrate":true,"balance_interval":"22,5","replace_after_seconds":2000000}`
	want, err := load(t, inJSON)
	if err != nil || strings.Join(want.Ignored, " ") != "log_dir profile_port" {
		t.Fatalf("%+v, %v", want, err)
	}
	windows := "\ufeff" + strings.ReplaceAll(inTOML, "\n", "\r\n")
	for _, text := range []string{inTOML, strings.TrimSpace(inTOML), windows, "\n " + inJSON} {
		if got, err := loadTOML(t, text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v, want %+v", text, got, err, want)
		}
	}
}

func TestBadTOML(t *testing.T) {
	for _, c := range []struct{ old, now, want string }{
		{`log_dir`, `log_dri`, `unknown key "log_dri"`},
		{`log_dir = ""`, `[server]`, `unknown key "server"`},
		{`log_dir = ""`, `log_dir = /var/log`, "line 8: invalid TOML"},
		{`log_dir = ""`, `cluster_id = "b"`, "line 8: invalid TOML"},
		{`= true`, `= "yes"`, "key auto_balance_and_migrate: got a value of type string, want bool"},
		{`"22"`, `22`, "key balance_interval: got a value of type number, want string"},
		{`namespaces = ""`, `namespaces = "secret"`, "filter_namespaces isn't supported"},
	} {
		_, err := loadTOML(t, strings.Replace(inTOML, c.old, c.now, 1))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %s", c.now, err, c.want)
		}
	}
}
