package s3

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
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

func TestHostFollowsFromRegion(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	for region, domain := range map[string]string{
		"us-east-1": "amazonaws.com", "eu-west-1": "amazonaws.com", "xx-new-9": "amazonaws.com",
		"us-gov-west-1": "amazonaws.com", "us-gov-new-9": "amazonaws.com",
		"cn-north-1": "amazonaws.com.cn", "cn-new-9": "amazonaws.com.cn", "eusc-de-east-1": "amazonaws.eu",
		"us-iso-east-1": "c2s.ic.gov", "us-iso-new-9": "c2s.ic.gov", "us-isob-west-1": "sc2s.sgov.gov",
		"eu-isoe-west-1": "cloud.adc-e.uk", "us-isof-south-1": "csp.hci.ic.gov",
	} {
		host := "." + region + "." + domain
		for _, c := range []struct{ variable, uri, want string }{
			{"", "bucket?region=" + region, "sts.amazonaws.com bucket.s3" + host},
			{"", "dotted.bucket?region=" + region, "sts.amazonaws.com s3" + host},
			{"", "bucket", "sts.amazonaws.com bucket.s3.amazonaws.com bucket.s3" + host},
			{"AWS_REGION", "bucket?path-style=true", "sts" + host + " s3" + host},
			{"AWS_DEFAULT_REGION", "bucket", "sts.amazonaws.com bucket.s3" + host},
			{"", "bucket?region=auto", "sts.amazonaws.com bucket.s3.us-east-1.amazonaws.com"},
		} {
			hosts := make(chan string, 10)
			hosted(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch hosts <- r.Host; {
				case r.Method == http.MethodPost:
					new(cloud).ServeHTTP(w, r)
				case r.URL.Query().Has("location"):
					fmt.Fprintf(w, "<LocationConstraint>%s</LocationConstraint>", region)
				default:
					fmt.Fprint(w, "<ListBucketResult/>")
				}
			}), func(t *testing.T) {
				t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", token)
				if c.variable != "" {
					t.Setenv(c.variable, region)
				}
				if err := list(t.Context(), "s3://"+c.uri); err != nil {
					t.Error(err)
				}
			})
			var got []string
			for len(hosts) > 0 {
				got = append(got, <-hosts)
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s, %s %s: got %s, want %s", region, c.variable, c.uri, got, c.want)
			}
		}
	}
}
