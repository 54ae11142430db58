package sinkuri

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Template is a name with the placeholders {cluster}, {namespace}, {changefeed} and {partition}.
type Template string

var placeholder = regexp.MustCompile(`\{[^{}]*\}`)

// Validate returns an error if the template has an unknown placeholder.
func (t Template) Validate() error {
	for _, p := range placeholder.FindAllString(string(t), -1) {
		switch p {
		case "{cluster}", "{namespace}", "{changefeed}", "{partition}":
		default:
			return fmt.Errorf("unknown placeholder %.40s: want {cluster}, {namespace}, {changefeed} or {partition}", p)
		}
	}
	return nil
}

// Names are the values of the placeholders. Partitions is the number of the namespace's partitions.
type Names struct {
	Cluster, Namespace, Changefeed string
	Partition, Partitions          uint32
}

// Fill returns the name for a partition. Each partition needs a name of its own: if the template has
// no {partition} and there are several, the number follows the name and the separator.
func (t Template) Fill(n Names, separator string) string {
	number := strconv.FormatUint(uint64(n.Partition), 10)
	if n.Partitions > 1 && !strings.Contains(string(t), "{partition}") {
		t += Template(separator + "{partition}")
	}
	return strings.NewReplacer("{cluster}", n.Cluster, "{namespace}", n.Namespace, "{changefeed}", n.Changefeed, "{partition}", number).Replace(string(t))
}
