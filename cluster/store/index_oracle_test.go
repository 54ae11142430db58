package store

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

// The oracle answers queries from the world's maps. It shares no code with the indexes.

// indexVariants are the definitions that an index may have in random stories. All have the fields n, t and c.
// The story adds m and e: these are n and t again, with INDEXMISSING and INDEXEMPTY.
var indexVariants = []indexVariant{
	{"h", "", "SCHEMA n NUMERIC t TAG t AS c TAG CASESENSITIVE s STRING"},
	{"h", "a", "PREFIX 1 a SCHEMA s STRING PREFIXLEN 2 t AS c TAG CASESENSITIVE t TAG n NUMERIC"},
	{"h", "a: b", "PREFIX 2 b a: SCHEMA n NUMERIC t TAG t AS c TAG CASESENSITIVE s STRING PREFIXLEN 1"},
	{"j", "", "ON JSON SCHEMA $.n AS n NUMERIC $.t AS t TAG $.t AS c TAG CASESENSITIVE"},
	{"j", "a:", "ON JSON PREFIX 1 a: SCHEMA $..n AS n NUMERIC $.t[*] AS t TAG $.t AS c TAG CASESENSITIVE"},
}

var optionFields = map[string]string{
	"h": " n AS m NUMERIC INDEXMISSING t AS e TAG CASESENSITIVE INDEXEMPTY INDEXMISSING",
	"j": " $.n AS m NUMERIC INDEXMISSING $.t AS e TAG CASESENSITIVE INDEXEMPTY INDEXMISSING",
}

type indexVariant struct{ name, prefixes, arguments string }

var (
	longText  = strings.Repeat("x", termBytes)
	someTexts = []string{
		"a", "A", "ab", "b", "ba", "a\x00", "a\x00b", "\x00", longText[1:], longText, longText + "a", longText + "b",
	}
	someNumbers = []string{"-2", "-0.5", "0", "1", "1.5", "2", "1e3"}
)

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// record is what the oracle knows about a key: its numbers, and its texts by field.
type record struct {
	key     string
	numbers []float64
	texts   map[string][]string
	hasN    bool // even if it is no number
}

// records returns the live keys that an index covers, in order.
func (w *world) records(v indexVariant) (all []record) {
	for _, key := range sortedKeys(w.keys) {
		m, rec := w.keys[key], record{key: key, texts: map[string][]string{}}
		prefixes := strings.Split(v.prefixes, " ")
		covered := slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
		switch {
		case !covered || m.Expired(w.wall):
			continue
		case v.name == "j" && m.Type == event.TypeJSON:
			rec.readDocument(m.Value)
		case v.name != "h" || m.Type != event.TypeHash || !rec.readHash(w.items[key], w.wall):
			continue
		}
		rec.texts["e"] = rec.texts["c"]
		for _, tag := range rec.texts["c"] {
			rec.texts["t"] = append(rec.texts["t"], strings.ToLower(tag))
		}
		all = append(all, rec)
	}
	return all
}

func (rec *record) readDocument(text []byte) {
	var doc struct {
		N any
		T []string
	}
	if err := json.Unmarshal(text, &doc); err != nil {
		panic(err)
	}
	rec.texts["c"], rec.hasN = doc.T, strings.Contains(string(text), `"n":`)
	values, isArray := doc.N.([]any)
	if !isArray {
		values = []any{doc.N}
	}
	for _, v := range values {
		if x, ok := v.(float64); ok {
			rec.numbers = append(rec.numbers, x)
		} else if v != nil {
			rec.numbers = nil
			return
		}
	}
}

func (rec *record) readHash(fields map[string]item, now int64) (exists bool) {
	for name, it := range fields {
		if it.score != 0 && int64(it.score) <= now {
			continue
		}
		exists = true
		switch name {
		case "n":
			rec.hasN = true
			if x, err := strconv.ParseFloat(it.value, 64); err == nil {
				rec.numbers = []float64{x}
			}
		case "s":
			rec.texts["s"] = []string{it.value}
		case "t":
			rec.texts["c"] = strings.Split(strings.ReplaceAll(it.value, " ", ""), ",")
		}
	}
	return exists
}

type condition struct {
	text  string
	holds func(record) bool
}

func randomCondition(r *rand.Rand, depth int) condition {
	switch kind := r.IntN(10); {
	case depth > 0 && kind < 5:
		a, b := randomCondition(r, depth-1), randomCondition(r, depth-1)
		both := condition{"(" + a.text + " " + b.text + ")", func(rec record) bool { return a.holds(rec) && b.holds(rec) }}
		either := condition{"(" + a.text + "|" + b.text + ")", func(rec record) bool { return a.holds(rec) || b.holds(rec) }}
		not := condition{"-" + a.text, func(rec record) bool { return !a.holds(rec) }}
		return oneOf(r, both, both, either, either, not)
	case r.IntN(20) == 0:
		return condition{"*", func(record) bool { return true }}
	case r.IntN(4) == 0:
		return oneOf(r,
			condition{"ismissing(@m)", func(rec record) bool { return !rec.hasN }},
			condition{"ismissing(@e)", func(rec record) bool { return rec.texts["e"] == nil }},
			condition{`@e:{""}`, func(rec record) bool { return slices.Contains(rec.texts["e"], "") }},
			condition{`@c:{""}`, func(record) bool { return false }})
	case kind%2 == 0:
		return randomTags(r)
	}
	low, high := oneOf(r, "-inf", oneOf(r, someNumbers...)), oneOf(r, "+inf", oneOf(r, someNumbers...))
	from, _ := strconv.ParseFloat(low, 64)
	to, _ := strconv.ParseFloat(high, 64)
	lowOpen, highOpen := oneOf(r, "", "("), oneOf(r, "", "(")
	return condition{"@n:[" + lowOpen + low + " " + highOpen + high + "]", func(rec record) bool {
		return slices.ContainsFunc(rec.numbers, func(x float64) bool {
			return (x > from || x == from && lowOpen == "") && (x < to || x == to && highOpen == "")
		})
	}}
}

func randomTags(r *rand.Rand) condition {
	field := oneOf(r, "t", "c", "e")
	var texts []string
	var tests []func(string) bool
	for range 1 + r.IntN(3) {
		text, form := oneOf(r, someTexts...), oneOf(r, "%s", "%s", "%s", "%s*", "*%s", "*%s*")
		if texts = append(texts, fmt.Sprintf(form, text)); field == "t" {
			text = strings.ToLower(text)
		}
		matches := map[string]func(string, string) bool{
			"%s": func(a, b string) bool { return a == b }, "%s*": strings.HasPrefix,
			"*%s": strings.HasSuffix, "*%s*": strings.Contains,
		}[form]
		tests = append(tests, func(tag string) bool { return matches(tag, text) })
	}
	return condition{"@" + field + ":{" + strings.Join(texts, "|") + "}", func(rec record) bool {
		return slices.ContainsFunc(tests, func(test func(string) bool) bool {
			return slices.ContainsFunc(rec.texts[field], test)
		})
	}}
}

// question is a command line with its meaning.
type question struct {
	line          []string
	holds         func(record) bool
	sortBy        string
	descending    bool
	offset, limit int
}

func randomQuestion(r *rand.Rand, name string) question {
	c := randomCondition(r, 3)
	q := question{line: []string{"FT.SEARCH", name, c.text}, holds: c.holds, offset: r.IntN(2), limit: r.IntN(5)}
	if name == "h" && r.IntN(3) == 0 {
		q.fromTable(r)
	} else if q.sortBy = oneOf(r, "", "n", "t", "e"); q.sortBy != "" {
		direction := oneOf(r, "ASC", "DESC")
		q.line, q.descending = append(q.line, "SORTBY", q.sortBy, direction), direction == "DESC"
	}
	q.line = append(q.line, "LIMIT", strconv.Itoa(q.offset), strconv.Itoa(q.limit))
	return q
}

// fromTable turns a question into one of HIDX.FROM.
func (q *question) fromTable(r *rand.Rand) {
	op, text, number := oneOf(r, "<", "<=", "=", ">=", ">"), oneOf(r, someTexts...), oneOf(r, someNumbers...)
	if q.sortBy = oneOf(r, "s", "s", "n"); q.sortBy == "n" {
		text = number
	}
	x, _ := strconv.ParseFloat(number, 64)
	bound := record{numbers: []float64{x}, texts: map[string][]string{"s": {text}}}
	q.line = []string{"HIDX.FROM", "a", "WHERE", q.sortBy + op + text}
	q.holds = func(rec record) bool {
		return strings.HasPrefix(rec.key, "a:") && q.has(rec) && strings.ContainsRune(op, rune("<=>"[1+q.order(rec, bound)]))
	}
}

func (q *question) has(rec record) bool {
	return q.sortBy == "n" && len(rec.numbers) > 0 || len(rec.texts[q.sortBy]) > 0
}

func (q *question) order(a, b record) int {
	switch {
	case !q.has(a) && !q.has(b):
		return 0
	case !q.has(a):
		return 1
	case !q.has(b):
		return -1
	case q.descending:
		a, b = b, a
	}
	if q.sortBy == "n" {
		return cmp.Compare(a.numbers[0], b.numbers[0])
	}
	return cmp.Compare(a.texts[q.sortBy][0], b.texts[q.sortBy][0])
}

// answer returns the keys of the page, and the number of all matches.
func (q *question) answer(all []record) (keys string, total int64) {
	all = slices.DeleteFunc(slices.Clone(all), func(rec record) bool { return !q.holds(rec) })
	slices.SortStableFunc(all, q.order)
	var page []string
	for _, rec := range all[min(len(all), q.offset):min(len(all), q.offset+q.limit)] {
		page = append(page, rec.key)
	}
	return strings.Join(page, " "), int64(len(all))
}
