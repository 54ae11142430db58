package main

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// Only an absent key means waves, also in a configuration that a program has written again.
func TestLeaderReturn(t *testing.T) {
	for key, want := range map[string]time.Duration{
		``: datanode.ReturnInWaves, `,"leader_return_seconds":0`: 0,
		`,"leader_return_seconds":10`: 10 * time.Second, `,"leader_return_seconds":"1m"`: time.Minute,
	} {
		text := []byte(`{"cluster_id":"c","etcd_cluster_addresses":"http://127.0.0.1:2379","data_dir":"d",` +
			`"broadcast_address":"127.0.0.1"` + key + `}`)
		for range 2 {
			conf, err := config.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			if got := leaderReturn(conf); got != want {
				t.Errorf("%s: got %s, want %s", text, got, want)
			}
			if text, err = json.Marshal(conf); err != nil {
				t.Fatal(err)
			}
		}
	}
}
