package indextest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// ErrWrong is in the error for an answer that differs from the scan.
var ErrWrong = errors.New("the answer differs from a scan")

// Check sends a random query to asked, then scans the table through scanned, and compares the results.
// The first may speak RESP2 or RESP3.
func (t *Table) Check(asked, scanned redis.UniversalClient) error {
	q := pick(t.Rand, t.search, t.search, t.from)()
	reply, err := asked.Do(context.Background(), q.args...).Result()
	if err != nil {
		return fmt.Errorf("%v: %w", q.args, err)
	}
	rows, err := t.scan(scanned)
	if err != nil {
		return fmt.Errorf("scan: %w", err)
	}
	page, total := q.evaluate(rows)
	t.Found += len(page)
	if got, want := flatten(reply), q.reply(page, total); !slices.Equal(got, want) {
		return fmt.Errorf("%v: %w:\n got %q\nwant %q", q.args, ErrWrong, got, want)
	}
	return nil
}

// query is a command and its meaning.
type query struct {
	args                          []any
	matches                       func(row) bool
	documents, sorted, descending bool
	offset, limit                 int
	reply                         func(page []row, total int) []string // as flatten returns it
}

func (q *query) evaluate(rows []row) (page []row, total int) {
	rows = slices.DeleteFunc(rows, func(r row) bool { return r.document != q.documents || !q.matches(r) })
	slices.SortStableFunc(rows, func(a, b row) int {
		switch {
		case !q.sorted || !a.hasN && !b.hasN:
			return 0
		case !a.hasN:
			return 1
		case !b.hasN:
			return -1
		case q.descending:
			return cmp.Compare(b.n, a.n)
		}
		return cmp.Compare(a.n, b.n)
	})
	return rows[min(q.offset, len(rows)):min(q.offset+q.limit, len(rows))], len(rows)
}

func (t *Table) search() *query {
	r := t.Rand
	text, matches := t.condition(2)
	q := &query{matches: matches, documents: r.IntN(3) == 0, sorted: r.IntN(2) == 0, descending: r.IntN(2) == 0}
	q.offset, q.limit = pick(r, 0, 0, 0, 1, 3), pick(r, 0, 2, 100, 100, 100)
	q.args = []any{"FT.SEARCH", t.Name, text, "LIMIT", q.offset, q.limit}
	if q.documents {
		q.args[1] = t.Name + ".json"
	}
	if q.sorted {
		q.args = append(q.args, "SORTBY", "n", map[bool]string{false: "ASC", true: "DESC"}[q.descending])
	}
	bare := r.IntN(3) == 0
	if bare {
		q.args = append(q.args, "NOCONTENT")
	}
	q.reply = func(page []row, total int) []string {
		words := []string{strconv.Itoa(total)}
		for _, hit := range page {
			if q.sorted && hit.document && hit.hasN {
				hit.content = map[string]string{"n": hit.nText, "$": hit.content["$"]}
			}
			if words = append(words, hit.key); !bare {
				words = append(words, fmt.Sprint(hit.content))
			}
		}
		return words
	}
	return q
}

// condition returns a condition of FT.SEARCH with at most so many levels of operators.
func (t *Table) condition(depth int) (string, func(row) bool) {
	r := t.Rand
	switch kind := r.IntN(6 + min(depth, 1)*5); kind {
	case 0:
		return "*", func(row) bool { return true }
	case 1, 2:
		a, b := pick(r, tags...), pick(r, tags...)
		return "@tag:{" + a + "|" + b + "}", hasTag(func(tag string) bool {
			return strings.EqualFold(tag, a) || strings.EqualFold(tag, b)
		})
	case 3:
		return "@tag:{r*}", hasTag(func(tag string) bool { return strings.HasPrefix(strings.ToLower(tag), "r") })
	case 4, 5:
		low, high := t.bounds()
		return fmt.Sprintf("@n:[%v (%v]", low, high), between(low, high)
	case 6:
		text, matches := t.condition(depth - 1)
		return "-(" + text + ")", func(x row) bool { return !matches(x) }
	default:
		left, a := t.condition(depth - 1)
		right, b := t.condition(depth - 1)
		if kind < 9 {
			return "(" + left + " " + right + ")", func(x row) bool { return a(x) && b(x) }
		}
		return "(" + left + " | " + right + ")", func(x row) bool { return a(x) || b(x) }
	}
}

func (t *Table) bounds() (low, high float64) {
	return pick(t.Rand, -9, 0, 1, 1.5), pick[float64](t.Rand, 1, 2, 3, 99, 99)
}

func between(low, high float64) func(row) bool {
	return func(x row) bool { return x.hasN && low <= x.n && x.n < high }
}

func hasTag(fits func(string) bool) func(row) bool {
	return func(x row) bool { return slices.ContainsFunc(x.tags, fits) }
}

func (t *Table) from() *query {
	low, high := t.bounds()
	q := &query{matches: between(low, high), sorted: true, limit: 100}
	q.args = []any{"HIDX.FROM", t.Name, "WHERE", fmt.Sprintf("n>=%v and n<%v", low, high), "HGETALL", "$"}
	if t.Rand.IntN(2) == 0 {
		q.offset, q.limit = t.Rand.IntN(3), 3
		q.args = append(q.args, "LIMIT", q.offset, q.limit)
	}
	q.reply = func(page []row, _ int) (words []string) {
		for _, hit := range page {
			words = append(words, strings.TrimPrefix(hit.key, t.Name+":"), hit.content["n"], fmt.Sprint(hit.content))
		}
		return words
	}
	return q
}

// flatten prints each element of a reply in RESP2's order. It prints the content of a key as a map.
func flatten(reply any) (words []string) {
	elements, _ := reply.([]any)
	if resp3, ok := reply.(map[any]any); ok {
		elements = []any{resp3["total_results"]}
		for _, result := range resp3["results"].([]any) {
			hit := result.(map[any]any)
			if elements = append(elements, hit["id"]); hit["extra_attributes"] != nil {
				elements = append(elements, hit["extra_attributes"])
			}
		}
	}
	for _, e := range elements {
		if pairs, ok := e.([]any); ok {
			content := map[any]any{}
			for pair := range slices.Chunk(pairs, 2) {
				content[pair[0]] = pair[1]
			}
			e = content
		}
		words = append(words, fmt.Sprint(e))
	}
	return words
}
