package index

import (
	"bytes"
	"strings"
	"testing"
)

// The fuzzed command lines have an argument on each line.
func seedLines(f *testing.F, lines ...string) {
	for _, line := range lines {
		f.Add(bytes.Join(words(line), []byte("\n")))
	}
}

func FuzzDefinition(f *testing.F) {
	seedLines(f, "i PREFIX 2 a b SCHEMA a AS b TAG SEPARATOR ; SORTABLE s STRING PREFIXLEN 2 l INT32",
		"i ON JSON STOPWORDS 0 SCHEMA $..a[*] AS a TAG $.b[?(@>1)] NUMERIC NOINDEX")
	f.Fuzz(func(t *testing.T, line []byte) {
		_, _ = Decode(line)
		d, err := ParseDefinition(bytes.Split(line, []byte("\n")))
		if err != nil {
			return
		}
		if again, err := Decode(d.Code()); err != nil || !bytes.Equal(again.Code(), d.Code()) {
			t.Fatalf("%s: %v", d.Code(), err)
		}
		for i := range d.Fields {
			showTerms(&d.Fields[i], []byte(`{"a":["x",true,null],"b":[1,2.5],"c":{"a":"y"}}`))
		}
	})
}

func FuzzQuery(f *testing.F) {
	seedLines(f, `FT.SEARCH i '(@t:{a*|*b|"c"|$p} -@n:[(1 -$p]) | @l>=1.5' PARAMS 2 p 1 SORTBY n DESC RETURN 3 a AS b`,
		"FT.SEARCH i * FILTER n 1 2 INKEYS 1 k LIMIT 0 1", "HIDX.FROM u WHERE 's>a and s<=b' HMGET $ a b LIMIT 1 2")
	d := mustDefine(f, "i SCHEMA t TAG n NUMERIC s STRING l INT64")
	f.Fuzz(func(t *testing.T, line []byte) {
		q, err := bind(d, bytes.Split(line, []byte("\n")))
		if err != nil {
			if strings.ContainsAny(err.Error(), "\r\n") {
				t.Fatalf("the error has a line break: %q", err)
			}
			return
		}
		q.Root.Match(func(field int) Reading { return d.Fields[field].Read(nil, line, MaxWork) })
	})
}

func FuzzWire(f *testing.F) {
	f.Add(someShare.Append(nil))
	f.Add(someAnswer.Append(nil))
	f.Fuzz(func(t *testing.T, p []byte) {
		s, _ := DecodeShare(p)
		a, _ := DecodeAnswer(p)
		if len(s.Keys) > len(p) || len(a.Hits) > len(p) {
			t.Fatalf("%d keys and %d hits from %d bytes", len(s.Keys), len(a.Hits), len(p))
		}
	})
}
