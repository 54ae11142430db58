package s3_test

import (
	"bytes"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
)

// demanding returns the URI of a bucket whose policy demands these headers. The test server has no such policies,
// so a proxy applies it. Like S3, it refuses the headers on reads and on the parts of an upload.
func demanding(t *testing.T, s *s3test.Server, sse, key string) string {
	to, err := url.Parse(s.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	forward := httputil.NewSingleHostReverseProxy(to)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const header = "X-Amz-Server-Side-Encryption"
		var want [2]string
		if query := r.URL.Query(); r.Method == http.MethodPut && !query.Has("uploadId") || query.Has("uploads") {
			want = [2]string{sse, key}
		}
		completes := r.Method == http.MethodPost && r.URL.Query().Has("uploadId") // the library adapts it to the server
		if !completes && want != [2]string{r.Header.Get(header), r.Header.Get(header + "-Aws-Kms-Key-Id")} {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return strings.Replace(s.URI("p"), s.Endpoint, proxy.URL, 1)
}

//zankv:test release
func TestServerSideEncryption(t *testing.T) {
	const arn = "arn:aws:kms:eu-west-1:123456789012:key/backups"
	s, ctx := s3test.Start(t), t.Context()
	for _, c := range []struct {
		options, sse, key string
		size              int
	}{
		{"&sse=AES256", "AES256", "", 10},
		{"&sse=aws:kms", "aws:kms", "", 0},
		{"&sse=aws:kms&sse-kms-key-id=" + arn, "aws:kms", arn, 17 << 20}, // in parts
	} {
		uri, content := demanding(t, s, c.sse, c.key), bytes.Repeat([]byte("x"), c.size)
		plain, b := open(t, s3.Join(uri, "db")), open(t, s3.Join(uri+c.options, "db"))
		if err := plain.CheckCreate(ctx); !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), "sse") {
			t.Errorf("without %s: %v", c.options, err)
		}
		err := errors.Join(b.CheckCreate(ctx), b.Put(ctx, "x", bytes.NewReader(content), int64(c.size)), b.Stat(ctx, "x"))
		if err != nil {
			t.Fatalf("%s: %v", c.options, err)
		}
		if got, err := plain.Read(ctx, "x", 1<<30); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s: read %d bytes, %v", c.options, len(got), err)
		}
	}
}
