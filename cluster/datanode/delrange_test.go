package datanode

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// postRange sends a request to /kv/delrange. It returns the status and the answer without white space.
func postRange(t *testing.T, web *http.Client, host, path, body string) string {
	t.Helper()
	reply, err := web.Post("http://"+host+"/kv/delrange/"+path, "application/json", strings.NewReader(body))
	must(t, err)
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	must(t, err)
	return fmt.Sprint(reply.StatusCode, " ", strings.Join(strings.Fields(string(text)), ""))
}

func bounds(from, to, more string) string {
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf(`{"start_from":%q,"end_to":%q%s}`, encode([]byte(from)), encode([]byte(to)), more)
}

func TestDelRange(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 2, 1, 2)
		n := c.nodes[1]
		home, third := c.client(), c.connect(redis.Options{Addr: c.nodes[0].bound, DB: 3})
		for _, db := range []*redis.Client{home, third} {
			setMany(t, db, "t:", 40, "v")
			says(t, db, "MSET t v t; v s:0001 v tt:0001 v", "OK")
		}
		for _, step := range []struct {
			path, body, want string
			home, third      int // keys afterwards, if that changes
		}{
			{path: "nope/t", body: `{"delete_all":true}`, want: "404"},
			{path: "default/t", body: ``, want: `400 {"message":"thebody`},
			{path: "default/t", body: `{}`, want: `400 {"message":"wantstart_from`},
			{path: "default/t", body: `{"delete_all":true,"dry_run":true}`,
				want: `400 {"message":"thebody:json:unknownfield`},
			{path: "default/t", body: `{"delete_all":true}{"dryrun":true}`, want: `400 {"message":"thebody:wantone`},
			{path: "default/t", body: `{"start_from":"not base64"}`, want: `400 {"message":"thebody`},
			{path: "default/t?dryrun=true", body: `{"delete_all":true}`, want: `400 {"message":"parameter`},
			{path: "default/t?database=16", body: `{"delete_all":true}`, want: `400 {"message":"parameter`},
			{path: "default_db3/t?database=0", body: `{"delete_all":true}`, want: `400 {"message":"namespace`},
			{path: "default/t:0", body: `{"delete_all":true}`, want: `400 {"message":"table`},
			{path: "default/t", body: bounds("b", "b", ""), want: `400 {"message":"start_from`},
			{path: "default/t", body: bounds("a", "", `,"noreplay_to_remote_cluster":true`),
				want: `400 {"message":"noreplay`},
			{path: "default/t", body: bounds("0010", "0020", `,"dryrun":true`),
				want: `200 {"done":true,"dryrun":true,"keys":20,"partitions":4,"partitions_done":4,` +
					`"databases":[{"database":0,"keys":10},{"database":3,"keys":10}]}`},
			{path: "default/t?database=7", body: `{"delete_all":true}`,
				want: `200 {"done":true,"dryrun":false,"keys":0,`},
			{"default/t", bounds("0010", "0020", `,"table":"s"`), `200 {"done":true,"dryrun":false,"keys":20,`, 34, 34},
			{"default/t?database=3", bounds("", "0005", ""), `200 {"done":true,"dryrun":false,"keys":5,`, 34, 29},
			{"default/t?database=0", bounds("0038", "", ""), `200 {"done":true,"dryrun":false,"keys":2,`, 32, 29},
			{"default_db3/t", bounds("0039", "", ""), `200 {"done":true,"dryrun":false,"keys":1,`, 32, 28},
			{"default/t?progress=true", `{"delete_all":true}`, `200 {"done":false,"dryrun":false,"keys":28,`, 4, 4},
		} {
			if step.home == 0 {
				step.home, step.third = 44, 44
			}
			if got := postRange(t, n.web, n.http, step.path, step.body); !strings.HasPrefix(got, step.want) {
				t.Fatalf("%s %s: %s, want %s", step.path, step.body, got, step.want)
			}
			says(t, home, "DBSIZE", fmt.Sprint(step.home))
			says(t, third, "DBSIZE", fmt.Sprint(step.third))
		}

		says(t, third, "DELPREFIX t", "3")
		says(t, home, "DBSIZE", "4")
		says(t, c.connect(redis.Options{Addr: n.bound, DB: 5}), "DELPREFIX t", "0")
		if n.table.Lookup("default_db5") != nil {
			t.Error("DELPREFIX has created a database")
		}
		if err := home.Do(t.Context(), "DELPREFIX", "").Err(); err == nil || !strings.Contains(err.Error(), "FLUSHDB") {
			t.Errorf("an empty prefix: %v", err)
		}

		reply, err := n.web.Post("http://"+n.http+"/synceronly?enable=true", "", nil)
		must(t, err)
		must(t, reply.Body.Close())
		says(t, home, "DELPREFIX s", "The cluster is only allowing syncer write : ERR handle command delprefix")
		for body, want := range map[string]string{
			`{"delete_all":true}`:               `409 {"message":"onlythesyncer`,
			`{"delete_all":true,"dryrun":true}`: `200 {"done":false,"dryrun":true,"keys":1,`,
		} {
			if got := postRange(t, n.web, n.http, "default/s?progress=true", body); !strings.HasPrefix(got, want) {
				t.Errorf("in a closed cluster: %s, want %s", got, want)
			}
		}
		says(t, home, "DBSIZE", "4")
	})
}

func TestDelRangeNeedsPassword(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		n, s := startGuarded(t, func(o *Options) { o.Allow = []netip.Prefix{netip.MustParsePrefix("10.9.0.0/24")} })
		allowed := &http.Client{Transport: &http.Transport{DialContext: s.dialContext, DisableKeepAlives: true}}
		for _, try := range []struct {
			web              *http.Client
			user, path, want string
		}{
			{allowed, "", "default/t", "200"}, {n.web, "", "secret/t", "200"}, {allowed, "", "secret/t", "401"},
			{allowed, ":wrong@", "secret/t", "401"}, {allowed, ":s%C3%A9same@", "secret/t", "200"},
		} {
			got := postRange(t, try.web, try.user+n.http, try.path, `{"delete_all":true}`)
			if !strings.HasPrefix(got, try.want) {
				t.Errorf("%s%s: %s, want %s", try.user, try.path, got, try.want)
			}
		}
	})
}
