package app

import (
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/local"
)

func TestIndexList(t *testing.T) {
	c := startLocal(t, 3)
	t.Setenv("ZANKV_DRIVERS", c.DriverAddress())
	prints := func(line string, code int, pattern string) bool {
		got, stdout, stderr := run(t, "placedriver ctl index list "+line)
		t.Logf("%s: exit %d\n%s%s", line, got, stdout, stderr)
		return got == code && regexp.MustCompile(pattern).MatchString(stdout+stderr)
	}
	client := redis.NewClient(&redis.Options{Addr: c.Addresses()[0].Redis, Username: local.Namespace, Password: "none"})
	defer client.Close()
	if err := client.Do(t.Context(), "FT.CREATE", "ages", "SCHEMA", "age", "NUMERIC").Err(); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "all replicas have built the index", func() bool {
		return prints("", 0, `^NAMESPACE +INDEX +STATE +PROGRESS +SIZE +REPLICAS BUILT\n`+
			`default +ages +Ready +100% +\d.*B +6/6\n$`)
	})
	if !prints("--json --namespace default", 0, `(?s)"complete": true.*"state": "Ready".*"replicas_built": 6`) {
		t.Error("want the list in JSON")
	}
	if !prints("--namespace nope", 4, "no namespace") {
		t.Error("want an error for an unknown namespace")
	}
}

func TestIndexListNamesWhatIsMissing(t *testing.T) {
	t.Setenv("ZANKV_PASSWORD", "secret")
	driver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "secret" {
			t.Errorf("got the password %q", password)
		}
		_, _ = io.WriteString(w, `{
			"indexes":[{"namespace":"a","name":"x","state":"unknown","replicas":2,"replicas_built":1}],
			"missing":[{"partitions":["a-1"],"why":"node 7 is away"}]}`)
	}))
	defer driver.Close()
	for flag, want := range map[string]string{"": `a +x +unknown +- +- +1/2\n`, "--json": `"complete": false`} {
		code, stdout, stderr := run(t, "placedriver ctl index list --driver "+driver.URL+" "+flag)
		if code != 5 || !regexp.MustCompile(want).MatchString(stdout) || !strings.Contains(stderr, "a-1: node 7 is away") {
			t.Errorf("%q: exit %d\n%s%s", flag, code, stdout, stderr)
		}
	}
}
