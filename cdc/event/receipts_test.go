package event

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func TestReceiptsLeaveTheEventAsItIs(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var got Event
	for range 500 {
		ev := randomEvent(r)
		receipts := bytes.Repeat([]byte{tagByte}, r.IntN(3)*100)
		entry := AppendReceipts(Append(nil, ev), receipts)
		if err := Decode(entry, &got); err != nil || !reflect.DeepEqual(normal(&got), normal(ev)) {
			t.Fatalf("decoded %+v, %v: want %+v", got, err, ev)
		}
		if logged, cut := CutReceipts(entry); !bytes.Equal(logged, Append(nil, ev)) || !bytes.Equal(cut, receipts) {
			t.Fatalf("%x is cut into %x and %x", entry, logged, cut)
		}
	}
	if logged, cut := CutReceipts(nil); logged != nil || cut != nil {
		t.Errorf("an empty entry is cut into %x and %x", logged, cut)
	}
}

// tagByte makes receipts look like the start of further ones.
const tagByte = byte(tagReceipts)
