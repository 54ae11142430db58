package health

import "fmt"

// PoorSpread is the code of a partition that the loss of one data centre would stop, while a better
// spread is possible.
const PoorSpread Code = "poor-spread"

// Exposure describes a partition that has too many of its replicas in one data centre.
type Exposure struct {
	Partition, DC string
	// There is the number of voting replicas in that data centre, Voters the number of all.
	There, Voters int
}

func (p *Picture) exposures() (all []Finding) {
	for _, e := range p.Exposed {
		all = append(all, Finding{Code: PoorSpread, Severity: Warning, Partition: e.Partition,
			Reason: fmt.Sprintf("%d of the %d replicas of %s are in data centre %q, whose loss would stop it",
				e.There, e.Voters, e.Partition, e.DC),
			Action: "the placement driver moves one to another data centre; " +
				"if this lasts, placedriver ctl health says what keeps it from that"})
	}
	return all
}
