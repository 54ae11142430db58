package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	example = regexp.MustCompile(`(?m)^    .*$`)
	// The options of backup and restore are known with one dash.
	mentioned = regexp.MustCompile(`[^\w-]--?(\w[\w-]*)`)
)

// TestOptionsAreInTheManual looks for each option on the pages that name its command, outside of examples.
// Tests beside the configurations do that for their keys: those of a data node, a placement driver, a
// syncer and a namespace.
func TestOptionsAreInTheManual(t *testing.T) {
	t.Parallel()
	pagesOf := map[string][]string{} // by option
	for name, page := range pages(t, repository(t)) {
		if !strings.HasPrefix(name, "deployments/manual/") {
			continue
		}
		prose := example.ReplaceAllString(fenced.ReplaceAllString(page, ""), "")
		for _, match := range mentioned.FindAllStringSubmatch(prose, -1) {
			pagesOf[match[1]] = append(pagesOf[match[1]], page)
		}
	}
	for _, c := range commands(t) {
		for _, o := range c.options {
			if !slices.ContainsFunc(pagesOf[o.name], c.isNamedOn) {
				t.Errorf("%s: no page about the command describes --%s: add it to commands.md", c.name, o.name)
			}
		}
	}
}

// isNamedOn reports whether a page has all words of the command's name.
func (c command) isNamedOn(page string) bool {
	for word := range strings.FieldsSeq(c.name) {
		if !strings.Contains(page, word) {
			return false
		}
	}
	return true
}
