//zankv:test system
package report

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cdc/client/replaypb"
)

func at(term, index uint64) *replaypb.Position { return &replaypb.Position{Term: term, Index: index} }

func cursor(term, index uint64, done uint32) *replaypb.Cursor {
	return &replaypb.Cursor{Position: at(term, index), Done: done}
}

const all = math.MaxUint32

func place(partition uint32, c *replaypb.Cursor, time int64) *replaypb.SenderPlace {
	return &replaypb.SenderPlace{Sender: &replaypb.Sender{Cluster: "dc-a", Namespace: "default", Partition: partition}, Reached: c, Time: time}
}

// The report has every checkpoint, the lowest for each partition of the dead cluster, and
// instructions.
func TestReport(t *testing.T) {
	syncing := place(1, cursor(0, 0, 0), 3e9)
	syncing.Base, syncing.Through = at(2, 70), []byte("m")
	report := &Report{Format: reportFormat, From: "dc-a", To: "dc-b", At: "2026-11-22T10:00:00Z", Until: "1970-01-01T00:00:03Z", Opened: map[string][]string{"default": {"5-6", "5-7"}},
		toNodes: "b:1", namespaces: []string{"default"}}
	least := report.add("default", "crc16", []*replaypb.PlacesResponse{
		{Senders: []*replaypb.SenderPlace{place(0, cursor(2, 41, all), 9e9), syncing}, LastEvent: at(3, 5), Applied: at(3, 6)},
		{Senders: []*replaypb.SenderPlace{place(0, cursor(2, 40, 2), 8e9), {Sender: &replaypb.Sender{Cluster: "dc-c", Namespace: "default"}}}, LastEvent: at(4, 5), Applied: at(4, 5)},
	})
	if least != 3e9 || !report.Incomplete {
		t.Errorf("least %d, incomplete %v", least, report.Incomplete)
	}
	path := filepath.Join(t.TempDir(), "report")
	if err := report.Write(path, nil); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path + ".json")
	if err != nil {
		t.Fatal(err)
	}
	var read Report
	if err := json.Unmarshal(b, &read); err != nil || len(read.Have) != 2 || read.Have[0].From != "2-40" || read.Have[0].Time != "1970-01-01T00:00:08Z" || read.Have[0].Places[1].Done != 2 {
		t.Errorf("%v: %s", err, b)
	}
	text, err := os.ReadFile(path + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"default-0          2-40   1970-01-01T00:00:08Z  default-0: 2-41, default-1: 2-40.2",
		`default-0: 0-0 (a full sync at 2-70 was under way, up to key "m")`,
		"default-1          4-5         4-5      5-7",
		"zankv-repair export unsent-default.jsonl --nodes NODE-OF-dc-a:12382 --survivor b:1 --namespace default",
		"synceronly?enable=true",
	} {
		if !bytes.Contains(text, []byte(want)) {
			t.Errorf("lacks %q:\n%s", want, text)
		}
	}
}
