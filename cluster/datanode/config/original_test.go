package config

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestOriginalKeys: keys without an effect are listed wherever they stand, and change nothing.
func TestOriginalKeys(t *testing.T) {
	want, err := Parse([]byte(`{` + least + `,"rocksdb_opts":{"block_cache":5}}`))
	if err != nil {
		t.Fatal(err)
	}
	const rocks = `"rocksdb_opts":{"block_cache":5}`
	for text, ignored := range map[string]string{
		`{"keep_wal":20 , "log_dir":"a,\"}" ,` + least + `,` + rocks + `}`:                   "keep_wal log_dir",
		`{` + least + `,"namespaces":[{"name":"x"}],` + rocks + `,"Profile_Port":-1 }`:       "namespaces Profile_Port",
		`{"server_conf":{` + least + `,"wal_rocksdb_opts":{"block_cache":1},` + rocks + `}}`: "wal_rocksdb_opts",
		`{` + least + `,"rocksdb_opts":{"block_size":0,"block_cache":5,"disable_wal":true}}`: "" +
			"rocksdb_opts.block_size rocksdb_opts.disable_wal",
		`{` + least + `,` + rocks + `,"tags":null,"learner_role":"","remote_sync_cluster":"","broadcast_interface":"",` +
			`"max_scan_job":0,"tick_ms":0,"election_tick":0,"data_rsync_module":""}`: "",
	} {
		got, err := Parse([]byte(text))
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if !slices.Equal(got.Ignored, strings.Fields(ignored)) {
			t.Errorf("%s: ignored %q, want %s", text, got.Ignored, ignored)
		}
		if got.Ignored = nil; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", text, got, want)
		}
	}
}

// TestErrorsBesideOriginalKeys: a key counts only in its own place, and errors keep their lines.
func TestErrorsBesideOriginalKeys(t *testing.T) {
	for keys, want := range map[string]string{
		`"block_size":1`:                 `unknown key "block_size"`,
		`"rocksdb_opts":{"keep_wal":1}`:  `unknown key "keep_wal"`,
		`"rocksdb_opts":{"block_siz":1}`: `unknown key "block_siz"`,
		`"max_batch":"x"`:                "line 5: key max_batch: got a JSON string, want int",
		`"rocksdb_opts":{"block_size":` + "\n" + `1,"block_cache":""}`: "line 6: key rocksdb_opts.block_cache: got",
		`"keep_wal":1,`: "line 5: JSON has no comma before }",
	} {
		text := "{\r\n\"server_conf\": {\r\n\"namespaces\": [\r\n]," + least + ",\r\n" + keys + "}}"
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", keys, err, want)
		}
	}
}

func TestManualOfOriginalKeys(t *testing.T) {
	page, err := os.ReadFile("../../../deployments/manual/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range originalKeys {
		if !strings.Contains(key, ".") && !strings.Contains(string(page), "`"+key+"`") {
			t.Errorf("%s isn't in the manual", key)
		}
	}
}
