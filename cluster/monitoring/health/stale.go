package health

import "fmt"

// StaleMetadata means that etcd has older metadata of a namespace than a node or a raft group.
const StaleMetadata Code = "stale-metadata"

func staleMetadata(p *Picture) (all []Finding) {
	for _, name := range p.StaleNamespaces {
		all = append(all, Finding{Code: StaleMetadata, Severity: Warning, Partition: name,
			Reason: fmt.Sprintf("etcd has older metadata of namespace %s than %s: it was restored from a backup",
				name, p.node(p.Node)),
			Action: "the nodes correct etcd by themselves, and no replica moves until then. " +
				"If it lasts, start the nodes that are down, and check that etcd takes writes"})
	}
	return all
}
