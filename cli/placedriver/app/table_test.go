package app

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cluster/local"
)

func TestDeleteRange(t *testing.T) {
	c := startLocal(t, 1)
	t.Setenv("ZANKV_DRIVERS", c.DriverAddress())
	for _, db := range []int{0, 2} {
		client := redis.NewClient(&redis.Options{
			Addr: c.Addresses()[0].Redis, Username: local.Namespace, Password: "none", DB: db,
		})
		defer client.Close()
		err := client.MSet(t.Context(), "t:a1", 1, "t:a2", 1, "t:b", 1, "t:c", 1, "t:d", 1, "u:a1", 1).Err()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		line   string
		code   int
		prints string
	}{
		{"default --all", 2, "want NAMESPACE/TABLE"},
		{"default/t", 2, "want either"},
		{"default/t --prefix a --all", 2, "want either"},
		{"default/t --from b --to= --yes default/t", 2, "--to is empty"},
		{"default/t --from b --to a --yes default/t", 2, "isn't before"},
		{"nope/t --all --yes nope/t", 4, "no namespace"},
		{"default/t --prefix a", 2,
			"can't ask for confirmation without a terminal: default/t: 4 keys (2 in database 0, 2 in database 2) will be deleted"},
		{"default/t --prefix a --yes default", 2, "nothing was done"},
		{"default/t --all --dry-run --yes default/t", 0,
			"default/t: 10 keys (5 in database 0, 5 in database 2) would be deleted\n"},
		{"default/t --all --database 0 --database 2 --dry-run", 0, "10 keys (5 in database 0, 5 in database 2)"},
		{"default/t --from c --from a --yes default/t", 2, "--from is given 2 times"},
		{"default/t --prefix a --database 0 --yes default/t", 0, "default/t: deleted 2 keys\n"},
		{"default/t --from a2 --to d --yes default/t", 0, "deleted 5 keys (2 in database 0, 3 in database 2)\n"},
		{"default/t --all --yes default/t --json", 0, "\"dryrun\": false,\n  \"keys\": 3,"},
		{"default/u --all --dry-run", 0, "2 keys"},
	} {
		code, stdout, stderr := run(t, "placedriver ctl table delete-range "+step.line)
		if code != step.code || !strings.Contains(stdout+stderr, step.prints) {
			t.Errorf("%s: exit %d, want %d, with %s\n%s%s", step.line, code, step.code, step.prints, stdout, stderr)
		}
	}
}
