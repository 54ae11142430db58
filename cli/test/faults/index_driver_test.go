package faults

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/placedriver"
	"github.com/zankv/zankv/cluster/store/index"
)

const (
	usersTable  = "namespace=default&table=users&indextype=hash_secondary"
	addToUsers  = "/cluster/schema/index/add?" + usersTable
	deleteByAge = "/cluster/schema/index/del?" + usersTable + "&indexname=by_age"
	byAgeSchema = `{"name":"by_age","index_field":"age","prefix_len":0,"unique":0,"value_type":1,"state":0}`
)

// wantFromDriver sends a request as curl -d does, and checks the status and a part of the answer.
func wantFromDriver(c *Cluster, method, path, body string, status int, text string) {
	c.T.Helper()
	req, err := http.NewRequest(method, "http://"+c.Driver.HTTPAddress()+path, strings.NewReader(body))
	c.Must(err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := c.Web.Do(req)
	c.Must(err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	c.Must(err)
	if resp.StatusCode != status || !strings.Contains(string(answer), text) {
		c.T.Fatalf("%s %s %s: got %s %s, want %d with %q", method, path, body, resp.Status, answer, status, text)
	}
}

// listedAs returns a check of the driver's list. Each index is "NAME STATE BUILT/REPLICAS".
func listedAs(c *Cluster, complete bool, want ...string) func() error {
	return func() error {
		var list placedriver.IndexList
		if err := c.Driver.Call(http.MethodGet, "/cluster/indexes", &list); err != nil {
			return err
		}
		var got []string
		for _, x := range list.Indexes {
			got = append(got, fmt.Sprintf("%s %s %d/%d", x.Name, x.State, x.Built, x.Replicas))
		}
		if fmt.Sprint(got) != fmt.Sprint(want) || list.Complete != complete {
			return fmt.Errorf("got %q, missing %v; want %q", got, list.Missing, want)
		}
		return nil
	}
}

// replicasSay returns a check of the states that all running replicas of a partition give for the table users.
func replicasSay(c *Cluster, partition int, want ...index.State) func() error {
	return func() error {
		for _, n := range c.Running() {
			var tables map[string]struct {
				Hashes []index.Schema `json:"hset_indexes"`
			}
			if err := n.Call(http.MethodGet, fmt.Sprint("/schema/indexes/", Partition(partition)), &tables); err != nil {
				return err
			}
			var got []index.State
			for _, s := range tables["users"].Hashes {
				got = append(got, s.State)
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				return fmt.Errorf("%s, partition %d: got %v, want %v", n, partition, got, want)
			}
		}
		return nil
	}
}

func TestDriverAddsAndDeletesAnIndex(t *testing.T) {
	Run(t, Options{Partitions: 3}, func(c *Cluster) {
		c.Driver.SetReplicas(3) // waits for the election
		n := c.Nodes[0]
		for i := range 6 {
			n.Must("HSET", fmt.Sprint("users:", i), "age", fmt.Sprint(30-i))
		}
		const add, del = "/cluster/schema/index/add?", "/cluster/schema/index/del?"
		for _, bad := range []struct {
			path, body string
			status     int
			text       string
		}{
			{add + "table=users&indextype=hash_secondary", byAgeSchema, 400, "namespace is missing"},
			{add + "namespace=default&indextype=hash_secondary", byAgeSchema, 400, "table is missing"},
			{add + "namespace=default&table=users", byAgeSchema, 400, "indextype is missing"},
			{add + "namespace=default&table=users&indextype=json_secondary", "{}", 400, "json_secondary is not supported"},
			{add + "namespace=default&table=users&indextype=tree", byAgeSchema, 400, "want hash_secondary"},
			{add + "namespace=default&table=a:b&indextype=hash_secondary", byAgeSchema, 400, "without a colon"},
			{add + "namespace=nope&table=users&indextype=hash_secondary", byAgeSchema, 404, "no namespace"},
			{addToUsers, "", 400, "the body"},
			{addToUsers, byAgeSchema + byAgeSchema, 400, "more follows"},
			{addToUsers, `{"name":"a","field":"b"}`, 400, "unknown field"},
			{addToUsers, `{"name":"a"}`, 400, "index_field"},
			{addToUsers, `{"name":"a\n","index_field":"b"}`, 400, "control characters"},
			{addToUsers, `{"name":"a","index_field":"b","unique":1}`, 400, "unique is not supported"},
			{addToUsers, `{"name":"a","index_field":"b","value_type":3}`, 400, "value_type 3"},
			{addToUsers, `{"name":"a","index_field":"b","prefix_len":4}`, 400, "prefix_len 4"},
		} {
			wantFromDriver(c, http.MethodPost, bad.path, bad.body, bad.status, bad.text)
		}
		wantFromDriver(c, http.MethodDelete, del+usersTable, "", 400, "indexname is missing")
		wantFromDriver(c, http.MethodDelete, deleteByAge, "", 404, "no such index")
		c.Must(listedAs(c, true)())

		wantFromDriver(c, http.MethodPost, addToUsers, byAgeSchema, 200, "users:by_age")
		wantFromDriver(c, http.MethodPost, addToUsers, byAgeSchema, 409, "exists already")
		wantFromDriver(c, http.MethodPost, add+"namespace=default&table=pets&indextype=hash_secondary",
			`{"name":"n","index_field":"name","value_type":2,"prefix_len":4}`, 200, "pets:n")
		n.Must("FT.CREATE", "tags", "SCHEMA", "tag", "TAG")
		c.Await("the builds", listedAs(c, true, "pets:n Ready 9/9", "tags Ready 9/9", "users:by_age Ready 9/9"))
		if got := n.Must("HIDX.FROM", "users", "WHERE", "age = 27"); !strings.Contains(got, "3") {
			c.T.Errorf("the query got %q", got)
		}
		const pets = `"pets":{"hset_indexes":[{"name":"n","index_field":"name","prefix_len":4,"unique":0,` +
			`"value_type":2,"state":3}],"json_indexes":[]}`
		for path, want := range map[string]string{
			"": "{" + pets + `,"users":{"hset_indexes":[` + strings.Replace(byAgeSchema, `"state":0`, `"state":3`, 1) +
				`],"json_indexes":[]}}`,
			"/pets": "{" + pets + "}",
			"/none": `{"none":{"hset_indexes":[],"json_indexes":[]}}`,
		} {
			var got json.RawMessage
			c.Must(n.Call(http.MethodGet, "/schema/indexes/default-1"+path, &got))
			if compact := strings.Join(strings.Fields(string(got)), ""); compact != want {
				c.T.Errorf("%q: got %s, want %s", path, compact, want)
			}
		}

		// The driver asks this node first, and doesn't know yet that it is dead.
		c.Sleep(10 * time.Second)
		c.Leader(0).Kill()
		wantFromDriver(c, http.MethodDelete, deleteByAge, "", 200, "users:by_age")
		c.Await("two replicas of each partition", listedAs(c, false, "pets:n Ready 6/9", "tags Ready 6/9"))
	})
}

// A partition that only a syncer may write to refuses its part of a change, which interrupts it.
func TestDriverCompletesInterruptedIndexChanges(t *testing.T) {
	Run(t, Options{Partitions: 3}, func(c *Cluster) {
		c.Driver.SetReplicas(3) // waits for the election
		refusing := func(on bool) {
			c.Await("the last partition's role", func() error {
				return c.Leader(2).Call(http.MethodPost, fmt.Sprint("/synceronly/default-2?enable=", on), nil)
			})
		}
		refusing(true)
		wantFromDriver(c, http.MethodPost, addToUsers, byAgeSchema, 503, "the others will get it")
		c.Sleep(time.Minute) // the driver's attempts fail
		c.Must(listedAs(c, true, "users:by_age Init 6/9")())
		c.Driver.Stop()
		refusing(false)
		c.Sleep(time.Minute)
		c.Must(replicasSay(c, 0, index.Init)())
		c.Must(replicasSay(c, 2)()) // neither time nor a question has completed it
		c.Driver.Start()
		c.Await("the creation", replicasSay(c, 2, index.Ready))

		refusing(true)
		if _, err := c.Nodes[0].Do("FT.DROPINDEX", "users:by_age"); err == nil {
			c.T.Fatal("the deletion wasn't interrupted")
		}
		c.Sleep(20 * time.Second)
		c.Must(replicasSay(c, 2, index.Deleted)())
		c.Must(listedAs(c, true, "users:by_age Deleted 3/9")())
		refusing(false)
		c.Await("the deletion", replicasSay(c, 2))
		c.Must(listedAs(c, true)())
	})
}

func TestIndexWithoutALeaderIsNotReady(t *testing.T) {
	Run(t, Options{Nodes: 2, Partitions: 2, Replicas: 1}, func(c *Cluster) {
		c.Driver.SetReplicas(1) // waits for the election
		wantFromDriver(c, http.MethodPost, addToUsers, byAgeSchema, 200, "users:by_age")
		c.Await("the builds", listedAs(c, true, "users:by_age Ready 2/2"))
		c.Leader(1).Kill()
		c.Await("the list", listedAs(c, false, "users:by_age unknown 1/2"))
		c.Await("the replica", replicasSay(c, 0, index.BuildDone))
		wantFromDriver(c, http.MethodDelete, deleteByAge, "", 503, "users:by_age")
		c.Must(replicasSay(c, 0, index.BuildDone)())
	})
}
