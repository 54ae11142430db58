package command_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/commandtest"
	"github.com/zankv/zankv/cluster/store/index"
)

// foundKeys is an IndexView whose searches find given keys. The search itself is tested in cluster/store.
type foundKeys struct {
	*commandtest.Store
	command.IndexView
	t       *testing.T
	keys    []string
	elapsed time.Duration
	resp3   bool
}

func (*foundKeys) PreloadHits(int, []index.Hit) {}

// newFoundKeys has two hashes and a document. At time 1010, the field gone of u:1 has expired.
func newFoundKeys(t *testing.T, keys ...string) *foundKeys {
	e := commandtest.NewExecutor(func() int64 { return 1000 }, func(problem string) { t.Error(problem) })
	for _, line := range []string{"hset u:1 n 7 s x gone 1", "hpexpire u:1 10 fields 1 gone", "hset u:2 n 8"} {
		e.Do(commandtest.Words(line)...)
	}
	e.Do(bytes.Fields([]byte(`json.set d $ {"t":["a","b"],"n":1}`))...)
	return &foundKeys{Store: e.Store, t: t, keys: keys}
}

func (v *foundKeys) Elapsed() time.Duration { return v.elapsed }

func (v *foundKeys) Indexes() (all []*index.Definition) {
	for _, line := range []string{"h SCHEMA n AS age INT64 s STRING", "j ON JSON SCHEMA $.t[*] AS t TAG"} {
		d, err := index.ParseDefinition(bytes.Fields([]byte(line)))
		if err != nil {
			v.t.Fatal(err)
		}
		all = append(all, d)
	}
	return all
}

func (v *foundKeys) Search(q *index.Query, _ index.Share, _ int64) (index.Answer, error) {
	term, _ := q.Index.Fields[0].Read(nil, []byte("7"), index.MaxWork).SortTerm()
	a := index.Answer{Outcome: index.Complete, Total: 5}
	for _, key := range v.keys {
		a.Hits = append(a.Hits, index.Hit{Key: []byte(key), Term: term})
	}
	return a, nil
}

func (v *foundKeys) run(args [][]byte) []byte {
	c := command.Context{Spec: command.LookupIndexStep(args), Args: args, Now: 1010, View: v}
	c.Reply = &command.Reply{RESP3: v.resp3}
	if err := c.Spec.Run(&c); err != nil {
		v.t.Fatal(err)
	}
	return c.Reply.Buf
}

func (v *foundKeys) answer(share index.Share, line string) index.Answer {
	reply := v.run(command.SearchStep(share, bytes.Fields([]byte(line))).Args)
	_, bulk, _ := bytes.Cut(reply, []byte("\r\n"))
	a, err := index.DecodeAnswer(bytes.TrimSuffix(bulk, []byte("\r\n")))
	if err != nil {
		v.t.Fatalf("%s: %q: %v", line, reply, err)
	}
	return a
}

func TestRepliesOfSearches(t *testing.T) {
	const resp3 = "%5 +attributes *0 +format +STRING +total_results :5 +warning *0 +results *1 "
	for _, c := range []struct{ key, line, want string }{
		{"u:1", "FT.SEARCH h *", "*3 :5 $3 u:1 *4 $1 n $1 7 $1 s $1 x"},
		{"u:1", "FT.SEARCH h * NOCONTENT", "*2 :5 $3 u:1"},
		{"u:1", "FT.SEARCH h * RETURN 6 age gone none s AS z", "*3 :5 $3 u:1 *4 $3 age $1 7 $1 z $1 x"},
		{"u:1", "FT.SEARCH h * NOCONTENT", resp3 + "%2 +id $3 u:1 +values *0"},
		{"u:2", "FT.SEARCH h *", resp3 + "%3 +id $3 u:2 +values *0 +extra_attributes %1 $1 n $1 8"},
		{"d", "FT.SEARCH j *", `*3 :5 $1 d *2 $1 $ $21 {"t":["a","b"],"n":1}`},
		{"d", "FT.SEARCH j * DIALECT 3", `*3 :5 $1 d *2 $1 $ $23 [{"t":["a","b"],"n":1}]`},
		{"d", "FT.SEARCH j * RETURN 4 t $.n $.none $[", "*3 :5 $1 d *4 $1 t $1 a $3 $.n $1 1"},
		{"d", "FT.SEARCH j * RETURN 1 t DIALECT 3", `*3 :5 $1 d *2 $1 t $9 ["a","b"]`},
		{"d", "FT.SEARCH j * SORTBY @t", `*3 :5 $1 d *4 $1 t $1 a $1 $ $21 {"t":["a","b"],"n":1}`},
		{"d", "FT.SEARCH j * SORTBY t DIALECT 3", `*3 :5 $1 d *4 $1 t $9 ["a","b"] $1 $ $23 [{"t":["a","b"],"n":1}]`},
		{"d", "FT.SEARCH j * SORTBY t",
			resp3 + `%3 +id $1 d +values *0 +extra_attributes %2 $1 t $1 a $1 $ $21 {"t":["a","b"],"n":1}`},
		{"d", "FT.SEARCH j * SORTBY t RETURN 1 $.n", "*3 :5 $1 d *2 $3 $.n $1 1"},
		{"d", "FT.SEARCH j * SORTBY t NOCONTENT", "*2 :5 $1 d"},
		{"u:1", "HIDX.FROM u WHERE n>0", "*2 $1 1 :7"},
		{"u:1", "HIDX.FROM u WHERE s>a HGET $ gone", "*3 $1 1 $1 x $-1"},
		{"u:1", "HIDX.FROM u WHERE n>0 HMGET $ s none", "*3 $1 1 :7 *2 $1 x $-1"},
		{"u:1", "HIDX.FROM u WHERE n>0 HGETALL $", "*3 $1 1 :7 *4 $1 n $1 7 $1 s $1 x"},
	} {
		v := newFoundKeys(t, c.key)
		v.resp3 = strings.HasPrefix(c.want, resp3)
		a := v.answer(index.Share{Bytes: 1000}, c.line)
		req, _ := index.Parse(bytes.Fields([]byte(c.line)))
		r := command.Reply{RESP3: v.resp3}
		command.ReplyHits(&r, req, a.Hits, a.Total)
		if got := strings.Join(strings.Fields(string(r.Buf)), " "); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.line, got, c.want)
		}
	}
}

func TestBodiesOfHitsAreBounded(t *testing.T) {
	const first, second = 41, 27 // the bytes of the two bodies
	v := newFoundKeys(t, "u:1", "u:2")
	for _, c := range []struct{ room, skip, first, second int }{
		{first + second, 0, first, second}, {first + second - 1, 0, first, 0}, {first - 1, 0, 0, 0}, {second, 1, 0, second},
	} {
		hits := v.answer(index.Share{Bytes: c.room, Skip: c.skip}, "FT.SEARCH h *").Hits
		if len(hits[0].Body) != c.first || len(hits[1].Body) != c.second {
			t.Errorf("%+v: bodies %q and %q", c, hits[0].Body, hits[1].Body)
		}
	}
	v.elapsed = index.DefaultTimeout + 1
	if a := v.answer(index.Share{Bytes: 1000}, "FT.SEARCH h *"); a.Outcome != index.TooSlow || len(a.Hits) > 0 {
		t.Errorf("after the timeout: %+v", a)
	}
}

func TestIndexStepsRefuse(t *testing.T) {
	v := newFoundKeys(t)
	if a := v.answer(index.Share{}, "FT.SEARCH other *"); a.Outcome != index.Absent {
		t.Errorf("an unknown index: %+v", a)
	}
	search := command.SearchStep(index.Share{}, commandtest.Words("FT.SEARCH h *"))
	for _, step := range []command.Queued{search, command.StatusStep("h", 1)} {
		if step.Args[2] = []byte{0xFF}; string(v.run(step.Args)) != "-"+index.ErrGarbled.Error()+"\r\n" {
			t.Errorf("a garbled step: %q", v.run(step.Args))
		}
		if command.LookupIndexStep(step.Args[:2]) != nil {
			t.Error("a step without arguments has a Spec")
		}
	}
}
