package typo

import "testing"

func TestNearest(t *testing.T) {
	known := []string{"tail", "sync", "partition", "partitions", "data-dir", "etcd_cluster_addresses", "c"}
	for word, want := range map[string]string{
		"tial": "tail", "Tail": "tail", "partiton": "partition", "partitons": "partitions", "data_dir": "data-dir",
		"etcd_cluster": "etcd_cluster_addresses", "etcd_cluster_adresses": "etcd_cluster_addresses",
		"": "", "x": "", "nonsense": "", "stop": "",
	} {
		if got := Nearest(word, known); got != want {
			t.Errorf("%q: got %q, want %q", word, got, want)
		}
	}
}
