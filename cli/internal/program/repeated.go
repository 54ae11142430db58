package program

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

var (
	// listPlaceholder marks the options that take a list with commas. So the help and the parser agree.
	listPlaceholder = regexp.MustCompile(`,…|^(NAMES|NUMBERS|SECTIONS|TYPES|URLS)$`)
	// selectors say which data a command works on. With one value less, it would succeed with a part of its job.
	selectors = []string{
		"changefeed-id", "data", "database", "file", "id", "key", "namespace", "node", "only", "partition", "prefix",
		"sink-uri", "source", "table", "type",
	}
	// perPartition finds the values that have a position or a time for single partitions.
	perPartition = regexp.MustCompile(`^[\w.-]*\d *=`)
	// oneCluster marks the addresses of a cluster. They don't add up: a second list may override the first with
	// another cluster's, and a command must not fall back to the wrong one.
	oneCluster = regexp.MustCompile(`^(HOST:GRPC|HOST:PORT|ADDRESS)\[,…\]$`)
)

func (o *givenOption) selects() bool {
	return slices.Contains(selectors, o.Names()[0]) || placeholderOf(o.Flag) == "KEY"
}

// combine returns the values that the library gets for an option that may be repeated. Lists add up. A
// selector that takes one value is refused. Of any other option the last value counts, with a warning.
func (o *givenOption) combine() (values []string, warning string, err error) {
	if _, ok := o.Flag.(*cli.StringSliceFlag); ok {
		return o.values, "", nil
	}
	for _, value := range o.values { // keep the last occurrence of each
		values = append(slices.DeleteFunc(values, func(v string) bool { return v == value }), value)
	}
	name, kind := o.Names()[0], placeholderOf(o.Flag)
	// An override must never widen access.
	isList := listPlaceholder.MatchString(kind) && !oneCluster.MatchString(kind) && name != "allow"
	switch {
	case len(values) == 1:
		return values, "", nil
	case isList && slices.Contains(values, ""): // it may mean "none", or be a script's unset variable
		return nil, "", fmt.Errorf("--%s is given %d times, and one of its lists is empty", name, len(o.values))
	case isList:
		return []string{joinLists(kind, values)}, "", nil
	case slices.Contains([]string{"PLACE", "POSITION", "TIME"}, kind) &&
		!slices.ContainsFunc(values, func(v string) bool { return !perPartition.MatchString(v) }):
		return []string{strings.Join(values, ",")}, "", nil
	case o.selects():
		return nil, "", fmt.Errorf("--%s is given %d times, but takes one value: run the command once for each",
			name, len(o.values))
	}
	last := values[len(values)-1]
	warning = fmt.Sprintf("--%s is given %d times: the last value counts", name, len(o.values))
	if kind != "PASSWORD" && !strings.ContainsAny(last, "@?") { // a URI may have a secret
		warning += fmt.Sprintf(" (%.80q)", last)
	}
	return []string{last}, warning, nil
}

// joinLists returns one list with the items of several. kind is their placeholder.
func joinLists(kind string, lists []string) string {
	if slices.Contains(lists, "all") && !strings.Contains(kind, "…") {
		return "all"
	}
	var items []string
	for _, item := range List(lists, false) {
		if !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return strings.Join(items, ",")
}
