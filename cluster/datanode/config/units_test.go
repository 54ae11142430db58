package config

import (
	"reflect"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/configfile"
)

func TestUnits(t *testing.T) {
	var got, want Config
	for text, c := range map[string]*Config{
		`{"memory_bytes": "1.5GiB", "wal_retain_seconds": "1d", "tick_ms": "0.2s", "tombstone_ttl": "10d",
		"rsync_limit": "10MiB", "rocksdb_opts": {"block_cache": "10M"}, "tags": {"disk_bytes": "many"}}`: &got,
		`{"memory_bytes": 1610612736, "wal_retain_seconds": 86400, "tick_ms": 200, "tombstone_ttl": 864000,
		"rsync_limit": 10240, "rocksdb_opts": {"block_cache": 10000000}, "tags": {"disk_bytes": "many"}}`: &want,
	} {
		if _, err := configfile.Decode([]byte(text), c, nil); err != nil {
			t.Fatal(err)
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for key, value := range map[string]string{"stop_seconds": "1500ms", "memory_bytes": "1d", "max_keys": "1M"} {
		_, err := configfile.DecodeValues(map[string]any{key: value}, &got, nil)
		if err == nil || !strings.Contains(err.Error(), "key "+key) {
			t.Errorf("%s=%s: got %v, want an error with the key", key, value, err)
		}
	}
}
