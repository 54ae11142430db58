package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/placedriver"
)

func load(t *testing.T, text string) (*Config, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "pd.json")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(file)
	if err != nil {
		return nil, err
	}
	return c, c.Validate()
}

func TestLoad(t *testing.T) {
	c, err := load(t, `{"cluster_id":"a","cluster_leadership_addresses":"http://127.0.0.1:2379,http://127.0.0.2:2379","broadcast_address":"10.0.0.1",
		"auto_balance_and_migrate":true,"balance_interval":["23","1"],"etcd_user":"u","learner_role":"role_log_syncer"}`)
	if err != nil {
		t.Fatal(err)
	}
	d, err := c.Driver()
	if err != nil || d != (meta.Driver{ID: "10.0.0.1:18001", BroadcastAddr: "10.0.0.1", HTTPPort: 18001}) {
		t.Errorf("driver %+v, %v", d, err)
	}
	if w, err := c.Window(); err != nil || w != (placedriver.Window{From: 23, To: 1}) || !c.AutoBalance || len(c.EtcdAddresses) != 2 || c.User != "u" || c.LearnerRole != meta.RoleLogSyncer {
		t.Errorf("%+v, window %v, %v", c, w, err)
	}
	local := Default()
	local.HTTPAddress = "127.0.0.1:1801"
	if d, err := local.Driver(); err != nil || d.ID != "127.0.0.1:1801" {
		t.Errorf("driver %+v, %v", d, err)
	}
}

func TestBad(t *testing.T) {
	const least = `"cluster_id":"a","cluster_leadership_addresses":"127.0.0.1:2379"`
	for text, want := range map[string]string{
		`{}`: "cluster_id is missing",
		`{"cluster_id":"a","broadcast_address":"b"}`: "cluster_leadership_addresses is missing",
		`{` + least + `}`: "broadcast_address is missing",
		`{` + least + `,"broadcast_address":"b","http_address":"18001"}`:         "http_address",
		`{` + least + `,"broadcast_address":"b","balance_interval":"2,24"}`:      "balance_interval",
		`{` + least + `,"broadcast_address":"b","replace_after_seconds":1}`:      "replace_after_seconds",
		`{` + least + `,"broadcast_address":"b","allow":"10.1/16"}`:              `"10.1/16": want an address`,
		`{` + least + `,"broadcast_address":"b","learner_role":"role_searcher"}`: "want role_log_syncer",
		`{` + least + `,"broadcast_address":"b","no_such_key":1}`:                `unknown key "no_such_key"`,
	} {
		if _, err := load(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestWrongAddresses(t *testing.T) {
	c := Default()
	c.ClusterID, c.BroadcastAddress, c.EtcdAddresses = "a", "db1:18001", []string{"db1"}
	for _, want := range []string{`broadcast_address "db1:18001": want a host name`, `etcd's address "db1": want host:port`} {
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAddressHasTwoNames(t *testing.T) {
	for _, key := range []string{"broadcast_addr", "broadcast_address"} {
		c, err := load(t, `{"cluster_id":"c","cluster_leadership_addresses":"h:1","`+key+`":"10.0.0.1"}`)
		if err != nil || c.BroadcastAddress != "10.0.0.1" {
			t.Errorf("%s: got %+v, %v", key, c, err)
		}
	}
}
