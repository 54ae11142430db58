// Package perpartition parses lists with a position or a time for each partition, such as "0=2-1041,1=2-99".
package perpartition

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
)

// Entry is one item of a list. Partition is the text before the "=", if the entry is Named.
type Entry struct {
	Partition, Place string
	Named            bool
}

// IsList reports whether a text names partitions. Otherwise it is one place for all.
func IsList(text string) bool { return strings.Contains(text, "=") }

// Split returns the entries of a list, without the spaces around their parts.
func Split(list string) (all []Entry) {
	for item := range strings.SplitSeq(list, ",") {
		partition, place, named := strings.Cut(item, "=")
		if !named {
			partition, place = "", item
		}
		all = append(all, Entry{strings.TrimSpace(partition), strings.TrimSpace(place), named})
	}
	return all
}

// String returns the entry as it stands in a list.
func (e Entry) String() string {
	if e.Named {
		return e.Partition + "=" + e.Place
	}
	return e.Place
}

// Number returns the partition of an entry that has a number and a place.
func (e Entry) Number() (uint32, error) {
	n, err := strconv.ParseUint(e.Partition, 10, 32)
	if err != nil || e.Place == "" {
		return 0, fmt.Errorf("%.40q: want a list of PARTITION=POSITION, as 0=2-1041,1=2-99", e)
	}
	return uint32(n), nil
}

var databaseLabel = regexp.MustCompile(`^\s*db(\d+)/`)

// CutDatabase splits a partition of a further database, as text and lists name it: db1/0. Without such a label,
// the database is 0.
func CutDatabase(text string) (number int, rest string, err error) {
	label := databaseLabel.FindStringSubmatch(text)
	if label == nil {
		return 0, text, nil
	}
	if number, err = strconv.Atoi(label[1]); err != nil || number >= database.Count {
		return 0, "", fmt.Errorf("%q: want a database from 0 to %d", text, database.Count-1)
	}
	return number, text[len(label[0]):], nil
}

// Parse returns the places of a list that names each partition by its number, at most once.
func Parse(list string) (map[uint32]string, error) {
	all := map[uint32]string{}
	for _, e := range Split(list) {
		n, err := e.Number()
		if err != nil {
			return nil, err
		}
		if _, twice := all[n]; twice {
			return nil, fmt.Errorf("partition %d is named twice", n)
		}
		all[n] = e.Place
	}
	return all, nil
}
