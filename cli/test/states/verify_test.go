package states

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/verify"
	"github.com/zankv/zankv/cli/internal/cdc/statecheck"
)

func TestVerifyNamesEachKindOfDifference(t *testing.T) {
	w := newWorld(t)
	long := "users:" + strings.Repeat("k", 300)
	w.do("set users:value 1; set users:expiry 1; set users:gone 1; set users:\xff \xfe; set " + long + " 1")
	w.settle()
	w.do("del " + long)
	w.settle()
	for _, f := range feeds {
		w.changefeed("pause -c " + f.id)
	}
	w.do("set users:value 2; expire users:expiry 9000; del users:gone; set users:new 1")
	for _, f := range feeds {
		r := w.verify(1, f.topic, time.Millisecond)
		const want = `violated 2 map[leftover:["users:gone"] missing:["users:new"] stale:["users:expiry" "users:value"]]`
		if got := fmt.Sprintln(r.Verdict, r.Keys[statecheck.Equal], r.Examples); got != want+"\n" {
			t.Errorf("%s: got %s, want %s", f.id, got, want)
		}
	}

	w.do("set users:large " + strings.Repeat("v", 2<<20))
	w.changefeed("create -c hashed --mask users:*:secret --sink-uri " + w.uri("hashed"))
	r := w.verify(1, "hashed", testkit.Patience)
	const want = `incomplete map[hashed:["users:first"] too_large:["users:large"]]`
	if got := fmt.Sprintln(r.Verdict, r.Examples); got != want+"\n" {
		t.Errorf("got %s, want %s", got, want)
	}

	if _, err := verify.Run(t.Context(), w.uri("plain"), verify.Options{}); !errors.Is(err, verify.ErrStates) {
		t.Errorf("the check of a chain: got %v, want ErrStates", err)
	}
	w.run(4, "zankv-cdc verify "+w.uri("nobody")+" --nodes "+w.primary.GRPC)
}
