package index

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestStories runs the stories in testdata. Each line of a command's input is one case, whose words may be
// Go strings or stand in single quotes. Commands:
//
//	create   the arguments of FT.CREATE; the last valid definition serves the other commands
//	terms    FIELD VALUE
//	query    a command line of FT.SEARCH or HIDX.FROM
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var d *Definition
		datadriven.RunTest(t, path, func(t *testing.T, data *datadriven.TestData) string {
			var out strings.Builder
			for line := range strings.SplitSeq(data.Input, "\n") {
				var result string
				var err error
				switch args := words(line); data.Cmd {
				case "create":
					var next *Definition
					if next, err = ParseDefinition(args); err == nil {
						d, result = next, string(next.Code())
						checkRoundTrip(t, d)
					}
				case "terms":
					result = showTerms(&d.Fields[d.Field(string(args[0]))], args[1])
				case "query":
					var q *Query
					if q, err = bind(d, args); err == nil {
						result = showQuery(q)
					}
				}
				if err != nil {
					result = err.Error()
				}
				fmt.Fprintf(&out, "%s\n    %s\n", line, result)
			}
			return out.String()
		})
	})
}

var word = regexp.MustCompile(`"[^"]*"|'[^']*'|\S+`)

func words(line string) (args [][]byte) {
	for _, w := range word.FindAllString(line, -1) {
		if w[0] == '\'' {
			w = strings.Trim(w, "'")
		} else if text, err := strconv.Unquote(w); err == nil {
			w = text
		}
		args = append(args, []byte(w))
	}
	return args
}

func bind(d *Definition, args [][]byte) (*Query, error) {
	r, err := Parse(args)
	if err != nil {
		return nil, err
	}
	if r.Choose([]*Definition{d}) == nil {
		return nil, r.Unknown()
	}
	return r.Bind(d)
}

func showTerms(f *Field, value []byte) string {
	read := f.Read(nil, value, MaxWork)
	if read.Invalid {
		return "invalid"
	}
	if read.Missing && f.IndexMissing {
		return "missing"
	}
	var all []string
	for term := range read.Terms.All() {
		all = append(all, showTerm(f, term))
	}
	return fmt.Sprint(all)
}

func showTerm(f *Field, term []byte) string {
	if f.Type.Number() && len(term) > 0 {
		return fmt.Sprintf("%x", term)
	}
	return fmt.Sprintf("%+q", term)
}

// showQuery shows the condition, and the options that differ from those of a plain FT.SEARCH.
func showQuery(q *Query) string {
	s := showNode(q.Index, q.Root)
	show := func(differs bool, format string, args ...any) {
		if differs {
			s += "; " + fmt.Sprintf(format, args...)
		}
	}
	show(q.Sort >= 0, "sort by %d", q.Sort)
	show(q.Descending, "descending")
	show(q.Unlimited, "unlimited")
	show(!q.Unlimited && (q.Offset != 0 || q.Limit != 10), "limit %d %d", q.Offset, q.Limit)
	show(q.Content != Everything, "content %d %q", q.Content, q.Return)
	show(q.Keys != nil, "keys %q", q.Keys)
	show(q.Arrays, "arrays")
	show(q.Timeout != DefaultTimeout, "timeout %s", q.Timeout)
	return s
}

func showNode(d *Definition, n *Node) string {
	f := &d.Fields[n.Field]
	parts := []string{map[Op]string{And: "and", Or: "or", Not: "not", Leaf: f.Name, Missing: "missing " + f.Name}[n.Op]}
	for _, operand := range n.Operands {
		parts = append(parts, showNode(d, operand))
	}
	for _, s := range n.Spans {
		if s.To == nil {
			parts = append(parts, showTerm(f, s.From)+"..")
		} else {
			parts = append(parts, showTerm(f, s.From)+".."+showTerm(f, s.To))
		}
	}
	for _, p := range n.Patterns {
		parts = append(parts, fmt.Sprintf("*%q%s", p.Text, map[bool]string{true: "*"}[p.Anywhere]))
	}
	return "(" + strings.Join(parts, " ") + ")"
}
