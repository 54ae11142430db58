package s3_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
)

// TestEndpointIsDialed leads all connections to the real server, which checks the signatures.
//
//zankv:test release
func TestEndpointIsDialed(t *testing.T) {
	s := s3test.Start(t)
	large := bytes.Repeat([]byte("x"), 17<<20) // two parts
	for _, endpoint := range []string{
		"", "https://s3.amazonaws.com", "https://s3.us-east-1.amazonaws.com", "http://s3.us-east-1.amazonaws.com:8080",
		"https://s3.dualstack.us-east-1.amazonaws.com", "https://s3.xx-new-9.amazonaws.com:443",
		"https://s3-accelerate.amazonaws.com", "https://bucket.vpce-1.s3.us-east-1.vpce.amazonaws.com",
	} {
		t.Run(endpoint, func(t *testing.T) {
			_, want, _ := strings.Cut(cmp.Or(endpoint, "https://s3.us-east-1.amazonaws.com"), "://")
			if !strings.Contains(want, ":") {
				want += ":443"
			}
			s3.Intercept(t, func(_ context.Context, address string) (net.Conn, error) {
				if address != want {
					t.Errorf("it dialed %s, want %s", address, want)
				}
				return net.Dial("tcp", strings.TrimPrefix(s.Endpoint, "http://"))
			})
			t.Setenv("AWS_ENDPOINT_URL", endpoint)
			ctx, b := t.Context(), open(t, "s3://zankv/a b:ü?region=us-east-1&path-style=true")
			err := errors.Join(b.CheckCreate(ctx), b.Put(ctx, "x", bytes.NewReader(large), int64(len(large))))
			if got, failed := b.Read(ctx, "x", 1<<30); err != nil || !bytes.Equal(got, large) {
				t.Errorf("%d bytes: %v, %v", len(got), err, failed)
			}
		})
	}
}

//zankv:test release
func TestWrongRegion(t *testing.T) {
	ctx, b := t.Context(), open(t, s3test.Start(t).URI("p")+"&region=eu-west-1")
	_, read := b.Read(ctx, "x", 1)
	// Stat is left out: this server names the region only in a body, and the answer to HEAD has none.
	for _, err := range []error{read, b.Check(ctx), b.Create(ctx, "x", nil), b.Remove(ctx, "x")} {
		if !strings.Contains(fmt.Sprint(err), "in region us-east-1, not eu-west-1") {
			t.Errorf("got %v", err)
		}
	}
}
