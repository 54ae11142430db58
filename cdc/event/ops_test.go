package event

import (
	"strings"
	"testing"
)

func TestOpsAreConsecutive(t *testing.T) {
	last := Op(0)
	for o := range ops {
		switch o := Op(o); {
		case !o.Known():
		case o != last+1:
			t.Errorf("%s is number %d, but the one before it is %d", o, o, last)
		default:
			last = o
		}
	}
	if last < OpXSet {
		t.Errorf("the last op is %d", last)
	}
}

func TestOpsOfTypes(t *testing.T) {
	for kind := TypeHash; kind.known(); kind++ {
		if kind.OneValue() {
			if !kind.WriteOp().WritesString() || kind.HasElements() {
				t.Errorf("%s doesn't write a %s", kind.WriteOp(), kind)
			}
			continue
		}
		if op := kind.WriteOp(); op.ElementType() != kind || op.Removes() {
			t.Errorf("%s writes elements of a %s", op, kind)
		}
		if op := kind.RemoveOp(); op != 0 && (op.ElementType() != kind || !op.Removes() || !op.namesSubs()) {
			t.Errorf("%s removes elements of a %s by name", op, kind)
		}
	}
}

func TestConcerns(t *testing.T) {
	for want, m := range map[string]Mutation{
		"b":          {Op: OpSet, Key: []byte("b"), Value: []byte("d")},
		"b bb c":     {Op: OpRange, Key: []byte("b"), Value: []byte("d")},
		"c d":        {Op: OpRange, Key: []byte("c")},
		"a b bb c d": {Op: OpRange},
	} {
		var got []string
		for _, key := range []string{"a", "b", "bb", "c", "d"} {
			if m.Concerns([]byte(key)) {
				got = append(got, key)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%v from %q to %q concerns %q, want %s", m.Op, m.Key, m.Value, got, want)
		}
	}
}
