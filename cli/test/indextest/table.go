// Package indextest compares the answers of secondary indexes with a full scan. It writes random changes
// and asks random queries through Redis clients, and shares no code with the indexes. It runs in bubbles.
package indextest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// Table is a few keys with a common prefix, under an index of hashes and one of JSON documents. Both have
// the fields tag and n. Nobody else may write these keys. A Table is for one goroutine.
type Table struct {
	Name string
	Rand *rand.Rand
	// Found counts the keys in the answers that were compared.
	Found int
}

// A key is called TABLE:{SLOT}GROUP.MEMBER.
const slots, groups, members = 4, 3, 2

func (t *Table) key(slot, group, member int) string {
	return fmt.Sprintf("%s:{%d}%d.%d", t.Name, slot, group, member)
}

// Create creates both indexes.
func (t *Table) Create(c redis.UniversalClient) error {
	return errors.Join(
		do(c, "FT.CREATE", t.Name, "PREFIX", 1, t.Name+":", "SCHEMA", "tag", "TAG", "n", "NUMERIC"),
		do(c, "FT.CREATE", t.Name+".json", "ON", "JSON", "PREFIX", 1, t.Name+":",
			"SCHEMA", "$.tag", "AS", "tag", "TAG", "$.n", "AS", "n", "NUMERIC"))
}

// Pad writes strings between the table's keys, so that a build takes many steps. Each of the four slots
// gets three times so many.
func (t *Table) Pad(c redis.UniversalClient, keys int) (err error) {
	for group := 0; group < slots*groups && err == nil; group++ {
		args := []any{"MSET"}
		for i := range keys {
			args = append(args, fmt.Sprintf("%s:{%d}%d-%d", t.Name, group/groups, group%groups, i), "")
		}
		err = do(c, args...)
	}
	return err
}

func do(c redis.UniversalClient, args ...any) error { return c.Do(context.Background(), args...).Err() }

// row is a hash or a document.
type row struct {
	key      string
	document bool
	content  map[string]string // as FT.SEARCH returns it
	tags     []string
	n        float64
	hasN     bool
	nText    string // as a document spells it
}

// scan reads all keys that the table may have, in the order of their names.
func (t *Table) scan(c redis.UniversalClient) (rows []row, err error) {
	ctx, pipe := context.Background(), c.Pipeline()
	for i := range slots * groups * members {
		key := t.key(i/members/groups, i/members%groups, i%members)
		pipe.HGetAll(ctx, key)
		pipe.Do(ctx, "JSON.GET", key)
	}
	replies, _ := pipe.Exec(ctx) // each reply has its error
	for _, reply := range replies {
		r := row{key: reply.Args()[1].(string)}
		hash, isHash := reply.(*redis.MapStringStringCmd)
		switch err := reply.Err(); {
		case errors.Is(err, redis.Nil) || err != nil && strings.Contains(strings.ToLower(err.Error()), "wrong"):
		case err != nil:
			return nil, err
		case !isHash:
			rows = append(rows, r.ofDocument(reply.(*redis.Cmd).Val().(string)))
		case len(hash.Val()) > 0:
			rows = append(rows, r.ofHash(hash.Val()))
		}
	}
	return rows, nil
}

func (r row) ofHash(fields map[string]string) row {
	n, err := strconv.ParseFloat(fields["n"], 64)
	r.content, r.n, r.hasN = fields, n, err == nil
	for tag := range strings.SplitSeq(fields["tag"], ",") {
		r.tags = append(r.tags, strings.TrimSpace(tag))
	}
	return r
}

func (r row) ofDocument(text string) row {
	var d struct {
		Tag []string
		N   json.RawMessage
	}
	_ = json.Unmarshal([]byte(text), &d) // all documents of a table have this form
	r.document, r.content, r.tags = true, map[string]string{"$": text}, d.Tag
	n, err := strconv.ParseFloat(string(d.N), 64)
	r.n, r.hasN, r.nText = n, err == nil, string(d.N)
	return r
}
