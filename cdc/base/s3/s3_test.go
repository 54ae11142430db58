//zankv:test system
package s3_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
)

func open(t *testing.T, uri string) *s3.Bucket {
	t.Helper()
	at, rest, err := s3.Parse(uri)
	if err != nil || len(rest) > 0 {
		t.Fatal(err, rest)
	}
	b, err := s3.Open(at, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestParse(t *testing.T) {
	for uri, want := range map[string]s3.Location{
		"s3://b":            {Bucket: "b"},
		"s3://b/":           {Bucket: "b"},
		"s3://b/a/b%20c:d/": {Bucket: "b", Prefix: "a/b c:d"},
		"s3://b/100%25%3F":  {Bucket: "b", Prefix: "100%?"},
		"s3://b/p?endpoint=http://127.0.0.1:9000&path-style=true&region=eu": {Bucket: "b", Prefix: "p", Endpoint: "http://127.0.0.1:9000", PathStyle: "true", Region: "eu"},
	} {
		got, rest, err := s3.Parse(uri)
		if err != nil || got != want || len(rest) > 0 {
			t.Errorf("%s: %+v, %v, %v", uri, got, rest, err)
		}
		if again, _, err := s3.Parse(got.String()); err != nil || again != want {
			t.Errorf("%s becomes %s, which is %+v, %v", uri, got, again, err)
		}
	}
	if _, rest, err := s3.Parse("s3://b/p?region=x&compression=zstd"); err != nil || rest.Encode() != "compression=zstd" {
		t.Errorf("%v, %v", rest, err)
	}
	for uri, words := range map[string]string{
		"s3://": "s3://BUCKET", "s3:///p": "s3://BUCKET", "file:///p": "s3://BUCKET", "s3://b:1/p": "s3://BUCKET", "s3://b/p#x": "%23", "s3://b/%zz": "%25",
		"s3://b/a//b": "empty parts", "s3://b/../a": "empty parts", "s3://b?path-style=maybe": "true or false", "s3://b?region=a&region=b": "2 times",
		"s3://b?sse=yes": "AES256 or aws:kms", "s3://b?sse=AES256&sse-kms-key-id=k": "needs sse=aws:kms",
		"s3://b?sse=aws:kms&sse-kms-key-id=a%0Ab": "alias or ARN", "s3://b?sse-c-key=hidden": "credentials",
		"s3://b?endpoint=127.0.0.1:9000": "http://HOST", "s3://b?endpoint=http://u:hidden@h": "http://HOST",
		"s3://id:hidden@b/p": "AWS_ACCESS_KEY_ID", "s3://id:hidden@b/%zz": "%25", "s3://b?secret_key=hidden": "AWS_ACCESS_KEY_ID",
	} {
		_, _, err := s3.Parse(uri)
		if err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: %v, want an error that says %q", uri, err, words)
		}
	}
}

// TestLogin checks that each source of credentials is found, and that nobody is asked if there is
// none.
//
//zankv:test release
func TestLogin(t *testing.T) {
	s := s3test.Start(t)
	b := open(t, s.URI("x"))
	if err := b.Check(t.Context()); err != nil {
		t.Fatal(err)
	}
	access, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	home := t.TempDir()
	t.Setenv("HOME", home)
	s3test.Login(t, "", "")
	at, _, err := s3.Parse(s.URI("x"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s3.Open(at, 0); err == nil || !strings.Contains(err.Error(), "AWS_ACCESS_KEY_ID") {
		t.Errorf("without credentials: %v", err)
	}
	file := filepath.Join(home, ".aws", "credentials")
	if err := errors.Join(os.Mkdir(filepath.Dir(file), 0o700),
		os.WriteFile(file, []byte("[default]\naws_access_key_id = "+access+"\naws_secret_access_key = "+secret+"\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := open(t, s.URI("x")).Check(t.Context()); err != nil {
		t.Errorf("with a file: %v", err)
	}
	t.Setenv("AWS_PROFILE", "unheard-of")
	if err := open(t, s.URI("x")).Check(t.Context()); err == nil || !strings.Contains(err.Error(), "no credentials") {
		t.Errorf("with a profile that isn't in the file: %v", err)
	}
	s3test.Login(t, access, "")
	if _, err := s3.Open(at, 0); err == nil || !strings.Contains(err.Error(), "only one") {
		t.Errorf("with half of the credentials: %v", err)
	}
}

// TestServerRefuses checks the words for mistakes that a user makes.
//
//zankv:test release
func TestServerRefuses(t *testing.T) {
	s := s3test.Start(t)
	access, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	for words, prepare := range map[string]func() string{
		"there is no bucket other": func() string { return strings.Replace(s.URI("x"), "//"+s3test.Bucket, "//other", 1) },
		"refuses the credentials (SignatureDoesNotMatch); the server says": func() string {
			s3test.Login(t, access, "wrong")
			return s.URI("x")
		},
		"no answer from http://127.0.0.1:1: ": func() string { return strings.Replace(s.URI("x"), s.Endpoint, "http://127.0.0.1:1", 1) },
		"No user exists": func() string {
			s3test.Login(t, "wrong", "wrong")
			return s.URI("x")
		},
	} {
		s3test.Login(t, access, secret)
		err := open(t, prepare()).Check(t.Context())
		problem, ok := errors.AsType[*s3.Error](err)
		if !ok || !problem.Final && !strings.HasPrefix(strings.ToLower(words), "no ") || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v, want %q", err, words)
		}
	}
}

//zankv:test release
func TestObjects(t *testing.T) {
	s := s3test.Start(t)
	ctx := t.Context()
	b := open(t, s.URI("a b/100%"))
	rng := rand.New(rand.NewPCG(1, 1))
	large := make([]byte, 20<<20+5) // several parts
	for i := range large {
		large[i] = byte(rng.Uint32())
	}
	contents := map[string][]byte{"hash:2026-12-23:default:a%2Fb.db": []byte("x"), "ü +&=?#'\"*": {0, 255}, "empty": {}, "sub/inner": []byte("y"), "large": large}
	for name, content := range contents {
		if err := b.Put(ctx, name, bytes.NewReader(content), int64(len(content))); err != nil {
			t.Fatalf("%q: %v", name, err)
		}
		if got, err := b.Read(ctx, name, 1<<30); err != nil || !bytes.Equal(got, content) {
			t.Fatalf("%q: %d bytes, %v", name, len(got), err)
		}
	}
	all, err := b.List(ctx, "")
	if err != nil || len(all) != 5 {
		t.Fatalf("%+v, %v", all, err)
	}
	for _, e := range all {
		content, known := contents[e.Name]
		if e.Folder != (e.Name == "sub") || !e.Folder && (!known || e.Size != int64(len(content)) || e.Modified.IsZero()) {
			t.Errorf("listed: %+v", e)
		}
	}
	if all, err = b.List(ctx, "sub"); err != nil || len(all) != 1 || all[0].Name != "inner" {
		t.Errorf("in a folder: %+v, %v", all, err)
	}
	if all, err = b.List(ctx, "su"); err != nil || len(all) != 0 {
		t.Errorf("in a folder that isn't there: %+v, %v", all, err)
	}
	if err := errors.Join(b.Remove(ctx, "large"), b.Remove(ctx, "large")); err != nil {
		t.Error(err)
	}
	if _, err := b.Open(ctx, "large"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after the removal: %v", err)
	}
}

// TestCreate checks that a second writer can't replace an object.
//
//zankv:test release
func TestCreate(t *testing.T) {
	s := s3test.Start(t)
	b := open(t, s.URI("p"))
	for _, c := range []struct {
		content string
		exists  bool
	}{{"one", false}, {"one", false}, {"two", true}, {"one and more", true}, {"", true}} {
		if err := b.Create(t.Context(), "x", []byte(c.content)); errors.Is(err, fs.ErrExist) != c.exists || !c.exists && err != nil {
			t.Errorf("%q: %v", c.content, err)
		}
	}
	if got, err := b.Read(t.Context(), "x", 100); err != nil || string(got) != "one" {
		t.Errorf("%q, %v", got, err)
	}
}

// TestLostAnswer drops the answer to the first upload. The client repeats it, and must find out that
// the object is its own.
//
//zankv:test release
func TestLostAnswer(t *testing.T) {
	createAfter(t, func(server http.Handler, _ http.ResponseWriter, r *http.Request) {
		server.ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	})
}

// TestConflictWithAFailedWrite refuses the first upload because another one is under way, which then
// leaves no object.
//
//zankv:test release
func TestConflictWithAFailedWrite(t *testing.T) {
	createAfter(t, func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<Error><Code>ConditionalRequestConflict</Code></Error>", http.StatusConflict)
	})
}

// createAfter checks that Create succeeds with its second upload, after first has handled the first.
func createAfter(t *testing.T, first func(server http.Handler, w http.ResponseWriter, r *http.Request)) {
	s := s3test.Start(t)
	to, err := url.Parse(s.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.Host = r.In.Host // it is signed
	}}
	var puts atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && puts.Add(1) == 1 {
			first(forward, w, r)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	b := open(t, strings.Replace(s.URI("p"), s.Endpoint, proxy.URL, 1))
	if err := b.Create(t.Context(), "x", []byte("mine")); err != nil || puts.Load() != 2 {
		t.Errorf("%v after %d uploads", err, puts.Load())
	}
}

// TestBrokenConnection restarts the server while an object is read. The reader continues, but not in
// an object that replaced it.
//
//zankv:test release
func TestBrokenConnection(t *testing.T) {
	s := s3test.Start(t)
	ctx := t.Context()
	b := open(t, s.URI("p"))
	content := bytes.Repeat([]byte("0123456789abcdef"), 1<<20)
	for _, replaced := range []bool{false, true} {
		if err := b.Put(ctx, "x", bytes.NewReader(content), int64(len(content))); err != nil {
			t.Fatal(err)
		}
		o, err := b.Open(ctx, "x")
		if err != nil {
			t.Fatal(err)
		}
		got := make([]byte, 100)
		if _, err = io.ReadFull(o, got); err != nil {
			t.Fatal(err)
		}
		s.Stop()
		if err := s.Run(t); err != nil {
			t.Fatal(err)
		}
		if replaced {
			if err := b.Put(ctx, "x", bytes.NewReader(bytes.ToUpper(content)), int64(len(content))); err != nil {
				t.Fatal(err)
			}
		}
		rest, err := io.ReadAll(o)
		if got = append(got, rest...); replaced != (err != nil) || !replaced && !bytes.Equal(got, content) {
			t.Errorf("replaced %t: %d bytes, %v", replaced, len(got), err)
		}
		if _, err := o.Seek(-3, io.SeekEnd); err != nil {
			t.Fatal(err)
		}
		if end, err := io.ReadAll(o); replaced != (err != nil) || !replaced && string(end) != "def" {
			t.Errorf("replaced %t: the end is %q, %v", replaced, end, err)
		}
	}
}

// TestTLS reaches a server whose certificate a private authority has signed.
//
//zankv:test release
func TestTLS(t *testing.T) {
	s := s3test.StartTLS(t)
	ctx := t.Context()
	b := open(t, s.URI("p"))
	content := bytes.Repeat([]byte("0123456789abcdef"), 2<<20) // several parts
	if err := b.Put(ctx, "x", bytes.NewReader(content), int64(len(content))); err != nil {
		t.Fatal(err)
	}
	if got, err := b.Read(ctx, "x", 1<<30); err != nil || !bytes.Equal(got, content) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	bundle := os.Getenv("AWS_CA_BUNDLE")
	t.Setenv("AWS_CA_BUNDLE", "")
	if err := open(t, s.URI("p")).Check(ctx); err == nil || !strings.Contains(err.Error(), "isn't trusted") || !strings.Contains(err.Error(), "let AWS_CA_BUNDLE name") {
		t.Errorf("without the authority: %v", err)
	}
	empty := filepath.Join(t.TempDir(), "empty.pem")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, words := range map[string]string{empty: "has no certificate", bundle + "x": "no such file"} {
		t.Setenv("AWS_CA_BUNDLE", path)
		if _, err := s3.Open(b.Location(), 0); err == nil || !strings.Contains(err.Error(), "AWS_CA_BUNDLE: ") || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

// dying is a content whose server dies before the end.
type dying struct {
	left   int
	server *s3test.Server
}

func (d *dying) Read(p []byte) (int, error) {
	if d.left == 0 {
		d.server.Stop()
		return 0, errors.New("the server is dead")
	}
	n := min(len(p), d.left)
	d.left -= n
	return n, nil
}

// TestRemoveParts lets uploads break off in a way that leaves their parts in the bucket.
//
//zankv:test release
func TestRemoveParts(t *testing.T) {
	s := s3test.Start(t)
	ctx := t.Context()
	at, _, err := s3.Parse(s.URI("p"))
	if err != nil {
		t.Fatal(err)
	}
	b, err := s3.Open(at, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"mine", "other", "folder/mine"} {
		if err := b.Put(ctx, name, &dying{left: 40 << 20, server: s}, 60<<20); err == nil {
			t.Fatalf("the upload of %s succeeded", name)
		}
		if err := s.Run(t); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []int{1, 0} {
		if n, err := b.RemoveParts(ctx, func(name string) bool { return name == "mine" }); n != want || err != nil {
			t.Errorf("removed %d, want %d: %v", n, want, err)
		}
	}
	if n, err := b.RemoveParts(ctx, func(string) bool { return true }); n != 1 || err != nil {
		t.Errorf("removed %d others, want 1: %v", n, err)
	}
}
