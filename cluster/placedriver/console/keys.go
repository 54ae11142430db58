package console

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// shownRows is the length of the lists of tables and keys.
const shownRows = 16

// keysPage is the data of the template "keys".
type keysPage struct {
	Tables     []table
	AllTables  int
	Hot, Large []topKey
	Missing    []string
}

type table struct {
	Namespace string
	tablestats.Table
}

// topKey is an entry of a node's /topn.
type topKey struct {
	nodeapi.TopKey
	Key       string // decoded
	Namespace string
}

func (c *Console) keys(v *visit) (any, error) {
	report, err := c.opts.Driver.Tables(v.Request, v.ns.Name)
	if err != nil {
		return nil, err
	}
	p := &keysPage{Missing: gaps("Tables", report.Missing)}
	if report.Next != "" {
		p.Missing = append(p.Missing, "Only the first tables by name were counted: a larger one may be missing")
	}
	for name, ns := range report.Namespaces {
		for _, t := range ns.Tables {
			p.Tables = append(p.Tables, table{name, t})
		}
	}
	slices.SortFunc(p.Tables, func(a, b table) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(b.Keys, a.Keys), cmp.Compare(a.Name, b.Name))
	})
	p.Tables, p.AllTables = p.Tables[:min(len(p.Tables), shownRows)], len(p.Tables)

	target := "/topn/" + url.PathEscape(v.ns.Name) + "?timeout=1s"
	silent := askAll(v.Context(), c, v, target, fromJSON[nodeapi.TopKeys], func(id meta.NodeID, top nodeapi.TopKeys) {
		p.Hot, p.Large = highest(p.Hot, top.Hot), highest(p.Large, top.Large)
		p.Missing = append(p.Missing, gaps("Keys", top.Missing)...)
		if !top.Enabled {
			p.Missing = append(p.Missing, fmt.Sprintf("node %d doesn't track keys", id))
		} else if !top.Complete {
			p.Missing = append(p.Missing, fmt.Sprintf("node %d still searches for large collections: reload the page", id))
		}
	})
	p.Missing = slices.Concat(p.Missing, silent, c.unled(v, "Keys"))
	return p, nil
}

// highest adds a node's keys to a list.
func highest(list []topKey, more []nodeapi.TopKey) []topKey {
	for _, shown := range more {
		k := topKey{TopKey: shown, Key: shown.Name}
		if raw, err := base64.StdEncoding.DecodeString(k.Key); k.Encoding == "base64" && err == nil {
			k.Key = string(raw)
		}
		id, _ := meta.ParsePartitionID(k.Partition) // the node has formatted it
		k.Namespace = id.Namespace
		list = append(list, k)
	}
	slices.SortFunc(list, func(a, b topKey) int { return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Key, b.Key)) })
	return list[:min(len(list), shownRows)]
}

// gaps returns a sentence for each reason why partitions are missing.
func gaps(what string, missing tablestats.Missing) (all []string) {
	for _, gap := range missing {
		all = append(all, fmt.Sprintf("%s of %s: %s", what, some(gap.Partitions), gap.Why))
	}
	return all
}

// some lists the first few names.
func some(names []string) string {
	const most = 4
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
