package viakafka

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

func at(index uint64) event.Position {
	if index == 0 {
		return event.Position{}
	}
	return event.Position{Term: 2, Index: index}
}

func chainAt(index uint64) event.Chain { return event.Chain{0: byte(index), 31: byte(index >> 8)} }

func set(index uint64, value string) *event.Event {
	m := event.Mutation{Op: event.OpSet, Type: event.TypeString, Key: fmt.Appendf(nil, "k%d", index),
		Value: []byte(value)}
	return &event.Event{Time: int64(index) * 1000, Wall: 7, Term: 2, Mutations: []event.Mutation{m}}
}

// samples returns a frame of each kind of topic, with every kind of item.
func samples(t *testing.T) (heads []header, bodies [][]byte) {
	common := header{writer: 0x1122334455667788, number: 3, written: 1_800_000_000e9, cluster: "dc-a"}
	catalog, acks, log := common, common, common
	catalog.kind, acks.kind, log.kind = kindCatalog, kindAcks, kindLog
	log.namespace, log.hash, log.partition, log.partitions = "default", "crc16", 1, 4
	log.history, log.born = 0xabcdef, 99
	state := log
	state.kind, state.request = kindState, 0x4242
	log.prev, log.prevChain, log.last, log.reached = at(10), chainAt(10), at(12), at(13)

	moment, err := proto.Marshal(&replaypb.ConfirmResponse{Applied: &replaypb.Position{Term: 2, Index: 13},
		Time: 13000})
	if err != nil {
		t.Fatal(err)
	}
	inLog := appendEvent(appendNames(nil, event.Names{"", "dc-a", "dc-b"}),
		&event.Stamp{Position: at(12), Chain: chainAt(12)}, set(12, "v"))
	inLog = appendBytes(appendBookmark(inLog, at(13), 13000), tagMoment, moment)
	inState := appendJSON(nil, tagBase, base{
		Position: at(12), Chain: chainAt(12), Time: 12000, Keys: 1, Horizons: map[string]int64{"dc-a": 12000},
		Gaps: map[string][2]int64{"dc-b": {5, 6}},
	})
	inState = appendItem(inState, tagRows, func(b []byte) []byte { return appendLogged(b, set(12, "v")) })
	inState = appendBytes(appendBytes(inState, tagEnd, le.AppendUint64(nil, 1)), tagAbort, []byte("why"))
	inCatalog := appendJSON(nil, tagDirectory,
		[]Entry{{Name: "default_db1", Home: "default", Number: 1, Hash: "crc16", Partitions: 4}})
	inCatalog = appendJSON(inCatalog, tagLibrary,
		published{Namespace: "default", Name: "lib", Time: 5, Code: []byte("#!lua")})
	inAcks := appendJSON(nil, tagAck, ack{
		Target: "dc-b", Namespace: "default", Partition: 1, History: 0xabcdef, Time: 12000,
		Request: 0x4242, AtLeast: at(10), AfterKey: []byte("k"), Begun: true, Cancel: true,
	})
	return []header{catalog, log, state, acks}, [][]byte{inCatalog, inLog, inState, inAcks}
}

// Topics outlive releases. If this test fails, the format needs a new version.
func TestFormat(t *testing.T) {
	const golden = "testdata/version1.txt"
	var dump strings.Builder
	heads, bodies := samples(t)
	for i, h := range heads {
		h.size = uint32(len(bodies[i]))
		record := h.appendRecord(nil, bodies[i])
		fmt.Fprintf(&dump, "# kind %d\n%s\n", h.kind, hex.Dump(record))
		var back header
		if part, err := back.parse(record); err != nil || back != h || !bytes.Equal(part, bodies[i]) {
			t.Errorf("kind %d: read %+v, %v; want %+v", h.kind, back, err, h)
		}
	}
	if *rewrite {
		if err := os.WriteFile(golden, []byte(dump.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(golden); err != nil || string(want) != dump.String() {
		t.Errorf("the records differ from %s (%v):\n%s", golden, err, dump.String())
	}
}

func TestUnreadableRecords(t *testing.T) {
	heads, bodies := samples(t)
	h := heads[1]
	h.size = uint32(len(bodies[1]))
	good := h.appendRecord(nil, bodies[1])
	for i := range good {
		want := errDamaged
		if i < len(magic) {
			want = errForeign
		} else if i == 4 || i == 6 || i == 7 {
			want = errNewer
		}
		bad := slices.Clone(good)
		bad[i] ^= 0x10
		// The kind is checked against the topic.
		if _, err := new(header).parse(bad); !errors.Is(err, want) && i != 5 {
			t.Errorf("byte %d changed: %v, want %v", i, err, want)
		}
		if _, err := new(header).parse(good[:i]); err == nil {
			t.Errorf("the first %d bytes pass for a record", i)
		}
	}
	for _, size := range []uint32{h.size - 1, maxBody + 1} {
		h.size = size
		if _, err := new(header).parse(h.appendRecord(nil, bodies[1])); !errors.Is(err, errDamaged) {
			t.Errorf("a body of %d bytes: %v", size, err)
		}
	}
}

// The parts of several writers alternate, are repeated, and stop within a frame. Exactly the whole
// frames come out, and the budget comes back.
func TestAssembler(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range testkit.Rounds(t, 200) {
		var records [maxPartial][][]byte
		want, got := map[uint64][]string{}, map[uint64][]string{}
		for w := range uint64(maxPartial) {
			for n := range uint64(3) {
				h, body := header{writer: w, number: n}, strings.Repeat(fmt.Sprint(w, n, ";"), 10+r.IntN(20))
				_ = h.parts([]byte(body), fixedBytes+30, func(part []byte) error {
					records[w] = append(records[w], h.appendRecord(nil, part))
					if !h.ends(part) && r.IntN(5) == 0 {
						records[w] = append(records[w], h.appendRecord(nil, part))
					}
					return nil
				})
				want[w] = append(want[w], body)
			}
			if r.IntN(2) == 0 {
				records[w], want[w] = records[w][:len(records[w])-1], want[w][:2]
			}
		}
		a := assembler{budget: changefeed.NewBudget(100)}
		for slices.ContainsFunc(records[:], func(left [][]byte) bool { return len(left) > 0 }) {
			w := r.IntN(maxPartial)
			if len(records[w]) == 0 {
				continue
			}
			var h header
			part, err := h.parse(records[w][0])
			Must(t, err)
			body, complete, err := a.add(t.Context(), &h, part)
			Must(t, err)
			if records[w] = records[w][1:]; complete {
				got[h.writer] = append(got[h.writer], string(body))
			}
		}
		if a.reset(); !reflect.DeepEqual(got, want) || a.budget.Used() != 0 {
			t.Fatalf("got %v, want %v; %d bytes are still taken", got, want, a.budget.Used())
		}
	}
}

func TestLinkOf(t *testing.T) {
	const uri = "kafka://a:1,b:2/dc-a?ca=%2Fetc%2Fca.pem&tls=true"
	for _, l := range []Link{{URI: uri, Topic: "dc-a"}, {URI: uri, Topic: "dc-a", Inbound: true, Source: "dc-a"}} {
		spec := &changefeed.Spec{SinkURI: l.SinkURI(7)}
		want := map[bool]uint32{true: 7, false: 3}[l.Inbound]
		if back, ok := LinkOf(spec); !ok || back != l || spec.Partitions(3) != want {
			t.Errorf("%s: %+v, %t, %d partitions", spec.SinkURI, back, ok, spec.Partitions(3))
		}
		if _, err := openDefined(spec); err == nil {
			t.Errorf("data nodes may run %s", spec.SinkURI)
		}
	}
	if _, ok := LinkOf(&changefeed.Spec{SinkURI: uri}); ok {
		t.Error("a plain changefeed counts as a link")
	}
}
