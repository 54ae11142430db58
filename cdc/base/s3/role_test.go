package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

const roleBucket = "s3://bucket?endpoint=http://s3.test"

// These troubles of a cloud are no HTTP status.
const (
	silent = iota + 1
	hangsUp
)

// cloud has the endpoints of all kinds of roles, and a bucket that refuses expired keys. Keys last an hour.
type cloud struct {
	trouble          atomic.Int64 // of the roles' endpoints, or 0
	logins, failures atomic.Int64
	revoked          atomic.Value // a token
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	expires := time.Now().Add(time.Hour).Format(time.RFC3339) // also the token
	switch trouble := int(c.trouble.Load()); {
	case r.Host == "s3.test":
		token := r.Header.Get("X-Amz-Security-Token")
		if end, _ := time.Parse(time.RFC3339, token); time.Now().After(end) || c.revoked.Load() == token {
			http.Error(w, "<Error><Code>InvalidToken</Code></Error>", http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, "<ListBucketResult/>")
	case trouble != 0:
		c.fail(w, r, trouble)
	case r.Method == http.MethodPut, strings.HasSuffix(r.URL.Path, "/security-credentials/"):
		fmt.Fprint(w, "word")
	case r.Method == http.MethodPost:
		c.logins.Add(1)
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>a</AccessKeyId>
			<SecretAccessKey>s</SecretAccessKey><SessionToken>%s</SessionToken><Expiration>%[1]s</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expires)
	default:
		c.logins.Add(1)
		fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"a","SecretAccessKey":"s","Token":%q,"Expiration":%[1]q}`,
			expires)
	}
}

func (c *cloud) fail(w http.ResponseWriter, r *http.Request, trouble int) {
	c.failures.Add(1)
	switch {
	case trouble == silent:
		<-r.Context().Done()
	case trouble == hangsUp:
		panic(http.ErrAbortHandler)
	case trouble == http.StatusTooManyRequests && r.Method == http.MethodPost:
		http.Error(w, `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<Error><Code>Throttling</Code></Error></ErrorResponse>`, http.StatusBadRequest)
	default:
		w.WriteHeader(trouble)
	}
}

// hosted runs a test in a bubble, without settings for AWS. The handler answers for every host.
func hosted(t *testing.T, handler http.Handler, test func(*testing.T)) {
	testkit.Bubble(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // a login may be under way
		host := memnet.New().Host()
		const address = "127.0.0.1:9000"
		listener, err := host.Listen(address)
		if err != nil {
			t.Fatal(err)
		}
		Intercept(t, func(ctx context.Context, _ string) (net.Conn, error) { return host.Dial(ctx, address) })
		for _, setting := range os.Environ() {
			if name, _, _ := strings.Cut(setting, "="); strings.HasPrefix(name, "AWS_") {
				t.Setenv(name, "")
			}
		}
		t.Setenv("HOME", t.TempDir())
		t.Setenv("AWS_ROLE_SESSION_NAME", t.TempDir()) // other settings get another login
		server := &http.Server{Handler: handler}
		go server.Serve(listener)
		defer server.Close()
		test(t)
	})
}

func eachRole(t *testing.T, test func(*testing.T, *cloud)) {
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	const full = "AWS_CONTAINER_CREDENTIALS_FULL_URI"
	for kind, settings := range map[string]map[string]string{
		"machine":      nil,
		"task":         {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/role"},
		"pod":          {full: "http://127.0.0.1/role", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token},
		"web identity": {"AWS_WEB_IDENTITY_TOKEN_FILE": token},
	} {
		t.Run(kind, func(t *testing.T) {
			c := new(cloud)
			hosted(t, c, func(t *testing.T) {
				for name, value := range settings {
					t.Setenv(name, value)
				}
				test(t, c)
			})
		})
	}
}

func mustList(t *testing.T) {
	t.Helper()
	if err := list(t.Context(), roleBucket); err != nil {
		t.Error(err)
	}
}

func TestRoleIsSharedAndRetried(t *testing.T) {
	for _, trouble := range []int64{0, 429, 500, 503, silent, hangsUp} {
		eachRole(t, func(t *testing.T, c *cloud) {
			for round, outage := range []time.Duration{300 * time.Millisecond, 40 * time.Second} {
				c.trouble.Store(trouble)
				time.AfterFunc(outage, func() { c.trouble.Store(0) })
				var all sync.WaitGroup
				for range 50 {
					all.Go(func() { mustList(t) })
				}
				all.Wait()
				if logins, failures := c.logins.Load(), c.failures.Load(); logins != int64(round+1) || failures > 25 {
					t.Fatalf("trouble %d for %s: %d logins, %d failures", trouble, outage, logins, failures)
				}
				time.Sleep(2 * time.Hour)
			}
		})
	}
}

// No request waits for a renewal, although the endpoint is silent for 20 minutes of each hour.
func TestRoleIsRenewedAhead(t *testing.T) {
	eachRole(t, func(t *testing.T, c *cloud) {
		mustList(t)
		for minute := 0; minute < 180 && !t.Failed(); minute++ {
			if c.trouble.Store(0); minute%60 >= 25 && minute%60 < 45 {
				c.trouble.Store(silent)
			}
			began := time.Now()
			if mustList(t); time.Since(began) > 0 {
				t.Errorf("minute %d: a request took %s", minute, time.Since(began))
			}
			time.Sleep(time.Minute)
		}
		if n := c.logins.Load(); n > 6 {
			t.Errorf("%d logins", n)
		}
	})
}

func TestRoleReplacesRefusedKeys(t *testing.T) {
	eachRole(t, func(t *testing.T, c *cloud) {
		c.revoked.Store(time.Now().Add(time.Hour).Format(time.RFC3339))
		for range 10 {
			wantError(t, list(t.Context(), roleBucket), true, "InvalidToken")
		}
		time.Sleep(time.Minute)
		_ = list(t.Context(), roleBucket) // begins the renewal
		time.Sleep(time.Second)
		if mustList(t); c.logins.Load() != 2 {
			t.Errorf("%d logins", c.logins.Load())
		}
	})
}

func TestRoleAdvice(t *testing.T) {
	eachRole(t, func(t *testing.T, c *cloud) {
		c.trouble.Store(http.StatusForbidden)
		if wantError(t, list(t.Context(), roleBucket), true, "403 Forbidden"); c.failures.Load() != 1 {
			t.Errorf("a refusal took %d requests", c.failures.Load())
		}
		c.trouble.Store(http.StatusServiceUnavailable)
		err := list(t.Context(), roleBucket)
		if wantError(t, err, false, "try again later"); strings.Contains(fmt.Sprint(err), "AWS_ACCESS_KEY_ID") {
			t.Errorf("it advises static keys: %v", err)
		}
	})
}

func TestRoleWaitEndsWithTheContext(t *testing.T) {
	eachRole(t, func(t *testing.T, c *cloud) {
		c.trouble.Store(silent)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if err := list(ctx, roleBucket); !errors.Is(err, ctx.Err()) || time.Since(began) != time.Second {
			t.Errorf("%v after %s", err, time.Since(began))
		}
	})
}

func TestRoleOutsideOfACloud(t *testing.T) {
	c := new(cloud)
	c.trouble.Store(silent)
	hosted(t, c, func(t *testing.T) {
		began := time.Now()
		if wantError(t, list(t.Context(), roleBucket), true, loginHelp); time.Since(began) > 20*time.Second {
			t.Errorf("it took %s", time.Since(began))
		}
	})
}

// Callers take fs.ErrNotExist for a missing object.
func TestMissingFileIsNoMissingObject(t *testing.T) {
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_SHARED_CREDENTIALS_FILE", bundleVariable} {
		hosted(t, new(cloud), func(t *testing.T) {
			t.Setenv(name, filepath.Join(t.TempDir(), "missing"))
			t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
			t.Setenv("AWS_PROFILE", "default")
			err := list(t.Context(), "s3://bucket?endpoint=https://s3.test")
			if wantError(t, err, true, "missing"); errors.Is(err, os.ErrNotExist) {
				t.Errorf("%s: it passes for a missing object: %v", name, err)
			}
		})
	}
}
