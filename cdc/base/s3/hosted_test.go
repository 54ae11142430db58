package s3

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// Intercept hands each connection of the package to dial, without TLS. So no name is looked up, and neither Amazon
// nor a metadata service is reached.
func Intercept(t *testing.T, dial func(ctx context.Context, address string) (net.Conn, error)) {
	t.Setenv(bundleVariable, "")
	connect := func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	all := &http.Transport{DialContext: connect, DialTLSContext: connect}
	transports.by = map[string]*http.Transport{"": all, "bundle ": all}
	t.Cleanup(func() {
		all.CloseIdleConnections()
		clear(transports.by)
	})
}

// list opens a bucket and lists it.
func list(ctx context.Context, uri string) error {
	at, _, err := Parse(uri)
	if err != nil {
		return err
	}
	b, err := Open(at, time.Minute)
	if err == nil {
		_, err = b.List(ctx, "")
	}
	return err
}

func wantError(t *testing.T, err error, final bool, words string) {
	t.Helper()
	if e, ok := errors.AsType[*Error](err); !ok || e.Final != final || !strings.Contains(e.Why, words) {
		t.Errorf("got %#v, want final = %t and %q", err, final, words)
	}
}

// Amazon redirects a request that has reached another region than the bucket's.
func TestRedirectionNamesTheRegion(t *testing.T) {
	hosted(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
		http.Error(w, "<Error><Code>PermanentRedirect</Code></Error>", http.StatusMovedPermanently)
	}), func(t *testing.T) {
		t.Setenv("AWS_ACCESS_KEY_ID", "test")
		t.Setenv("AWS_SECRET_ACCESS_KEY", "test-secret")
		wantError(t, list(t.Context(), "s3://bucket?region=us-east-2"), true, "in region eu-west-1, not us-east-2")
		wantError(t, list(t.Context(), "s3://bucket?region=eu-west-1&endpoint=https://s3.us-east-2.amazonaws.com"),
			true, "in region eu-west-1: give an endpoint of that region")
	})
}

func TestHostAndRegion(t *testing.T) {
	for options, want := range map[string]string{
		"":                                  "bucket.s3.eu-west-1.amazonaws.com eu-west-1",
		"region=us-east-2":                  "bucket.s3.us-east-2.amazonaws.com us-east-2",
		"endpoint=https://s3.amazonaws.com": "bucket.s3.amazonaws.com eu-west-1",
		"endpoint=https://s3.xx-new-9.amazonaws.com":      "bucket.s3.xx-new-9.amazonaws.com xx-new-9",
		"endpoint=https://s3.cn-north-1.amazonaws.com.cn": "bucket.s3.cn-north-1.amazonaws.com.cn cn-north-1",
	} {
		hosted(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("location") {
				fmt.Fprint(w, "<LocationConstraint>eu-west-1</LocationConstraint>")
				return
			}
			if got := r.Host + " " + strings.Split(r.Header.Get("Authorization"), "/")[2]; got != want {
				t.Errorf("%s: got %s, want %s", options, got, want)
			}
			fmt.Fprint(w, "<ListBucketResult/>")
		}), func(t *testing.T) {
			t.Setenv("AWS_ACCESS_KEY_ID", "test")
			t.Setenv("AWS_SECRET_ACCESS_KEY", "test-secret")
			if err := list(t.Context(), "s3://bucket?"+options); err != nil {
				t.Error(err)
			}
		})
	}
}
