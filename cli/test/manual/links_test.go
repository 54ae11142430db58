package manual

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// pages returns README.md and the Markdown files below deployments, by their paths.
func pages(t *testing.T, root fs.FS) map[string]string {
	t.Helper()
	all := map[string]string{"README.md": string(must(fs.ReadFile(root, "README.md"))(t))}
	err := fs.WalkDir(root, "deployments", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == "node_modules" {
			return fs.SkipDir
		}
		if err == nil && path.Ext(name) == ".md" {
			all[name] = string(must(fs.ReadFile(root, name))(t))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func repository(t *testing.T) fs.FS { return os.DirFS(must(testkit.Root())(t)) }

var (
	fenced      = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan    = regexp.MustCompile("`[^`\n]*`")
	heading     = regexp.MustCompile(`(?m)^#{1,6} +(.*?) *$`)
	linkTarget  = regexp.MustCompile(`\]\(([^)\s]*)(?: "[^"]*")?\)|(?m:^\[[^]]+\]: +(\S+))|\b(?:src|srcset|href)="([^"]*)"`)
	punctuation = regexp.MustCompile(`[^\p{L}\p{M}\p{N}_ -]`)
	external    = regexp.MustCompile(`^[a-z]+:`)
)

// anchors returns those that GitHub gives a page's headings: lower case, no punctuation, hyphens for
// spaces, and a number after repeats.
func anchors(page string) (all []string) {
	seen := map[string]int{}
	for _, match := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(page, ""), -1) {
		text := strings.ToLower(linkTarget.ReplaceAllString(match[1], ""))
		anchor := strings.ReplaceAll(punctuation.ReplaceAllString(text, ""), " ", "-")
		if seen[anchor]++; seen[anchor] > 1 {
			anchor = fmt.Sprint(anchor, "-", seen[anchor]-1)
		}
		all = append(all, anchor)
	}
	return all
}

// brokenLinks returns the links to files or headings that don't exist. It doesn't follow links to other sites.
func brokenLinks(t *testing.T, root fs.FS) (broken []string) {
	for name, page := range pages(t, root) {
		prose := codeSpan.ReplaceAllString(fenced.ReplaceAllString(page, ""), "")
		for _, match := range linkTarget.FindAllStringSubmatch(prose, -1) {
			link := strings.Join(match[1:], "")
			if external.MatchString(link) {
				continue
			}
			file, anchor, anchored := strings.Cut(link, "#")
			target := name
			if file != "" {
				target = path.Join(path.Dir(name), file)
			}
			_, err := fs.Stat(root, target)
			if err != nil || link == "" ||
				anchored && !slices.Contains(anchors(string(must(fs.ReadFile(root, target))(t))), anchor) {
				broken = append(broken, name+": "+link)
			}
		}
	}
	slices.Sort(broken)
	return broken
}

func TestLinks(t *testing.T) {
	t.Parallel()
	for _, link := range brokenLinks(t, repository(t)) {
		t.Errorf("broken link in %s", link)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	t.Parallel()
	got := brokenLinks(t, fstest.MapFS{
		"README.md": {Data: []byte("[a](deployments/a.md#the-nodes-max_bytes-wal) [b](deployments/a.md#twice-1)\n" +
			"[`c`](deployments/b.md) [d](deployments/a.md#code) `[e](none)` [f](https://example.com/none)\n" +
			`<img src="none.png"> [g](deployments)`)},
		"deployments/a.md": {Data: []byte("# The node's `max_bytes` (WAL)\n## Twice\n## Twice\n```\n# code\n```\n" +
			"[h](#twice) [i](#twice-2) [j](../README.md)")},
	})
	want := []string{
		"README.md: deployments/a.md#code", "README.md: deployments/b.md", "README.md: none.png",
		"deployments/a.md: #twice-2",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
