package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
)

// EtcdMemberDown means that etcd works, and one of its members doesn't.
const EtcdMemberDown Code = "etcd-member-down"

// EtcdUnasked means that etcd works, and refuses to show its size or its alarms.
const EtcdUnasked Code = "etcd-unasked"

// Percentages of its quota at which etcd's database counts as low on space and as full.
const (
	etcdLowPercent  = 75
	etcdFullPercent = 95
)

// Etcd is the state of the etcd cluster with the metadata.
type Etcd struct {
	// Away is the reason why etcd couldn't be reached, or empty.
	Away string
	// Size is the size of etcd's database, Used the part of it with content. At Quota etcd takes no
	// more writes. 0 means not known.
	Size, Used, Quota uint64
	// Alarms lists the alarms that etcd has raised: NOSPACE, CORRUPT.
	Alarms  []string
	Members []EtcdMember
	// Unasked names what etcd refuses to show.
	Unasked []string
}

// EtcdMember is a member of etcd. Down says why it doesn't work, or is empty.
type EtcdMember struct{ Name, Peers, Down string }

func (e *Etcd) conditions(certificates []secure.Lifetime, now time.Time) []Finding {
	if e.Away != "" {
		expired := func(l secure.Lifetime) bool {
			return (l.Use == secure.ForEtcd || l.Use == secure.OfEtcd) && now.After(l.Expires)
		}
		action := "start etcd, or repair the connection to it"
		if slices.ContainsFunc(certificates, expired) || strings.Contains(e.Away, "certificate") {
			action = "renew or correct the certificates for etcd, here and on its members"
		}
		return []Finding{{Code: EtcdAway, Severity: Warning, Fails: true, patience: patienceElection,
			Reason: "etcd can't be asked: " + direct.Plain(e.Away),
			Action: action + ". Data is served meanwhile, but changefeeds stop, and nothing can be created"}}
	}
	return slices.Concat(e.space(), e.membersDown(), e.unasked())
}

func (e *Etcd) unasked() []Finding {
	if len(e.Unasked) == 0 {
		return nil
	}
	return []Finding{{Code: EtcdUnasked, Severity: Warning,
		Reason: "etcd works, but shows only to root its " + strings.Join(e.Unasked, " and "),
		Action: "upgrade etcd to 3.5.32, 3.6.12 or later, or watch its size and alarms yourself"}}
}

func (e *Etcd) membersDown() []Finding {
	var down []string
	for _, m := range e.Members {
		if m.Down != "" {
			down = append(down, fmt.Sprintf("%s (%s)", m.Name, m.Down))
		}
	}
	if len(down) == 0 {
		return nil
	}
	return []Finding{{Code: EtcdMemberDown, Severity: Warning, Fails: true, patience: patienceElection,
		Reason: fmt.Sprintf("etcd runs with %d of its %d members, without %s",
			len(e.Members)-len(down), len(e.Members), strings.Join(down, " and ")),
		Action: "start the member, or repair the lines to its peer port. If it has lost its disk, it needs a new " +
			"identity first: zankv etcd replace NAME"}}
}

func (e *Etcd) space() []Finding {
	f := Finding{
		Reason: fmt.Sprintf("etcd's database takes %s of its quota of %s, and %s of that hold content",
			bytesize.Text(e.Size), bytesize.Text(e.Quota), bytesize.Text(e.Used)),
		Action: "if little of it holds content, etcdctl defrag frees the rest; otherwise compact it first, or raise " +
			"etcd's --quota-backend-bytes. After an alarm: etcdctl alarm disarm",
	}
	if len(e.Alarms) > 0 {
		f.Reason = "etcd has raised an alarm and takes no writes: " + strings.Join(e.Alarms, ", ") + "; " + f.Reason
	}
	switch {
	case slices.Contains(e.Alarms, "CORRUPT"):
		f.Code, f.Severity = EtcdFull, Critical
		f.Action = "a member of etcd differs from the others: follow etcd's manual on data corruption"
	case len(e.Alarms) > 0 || e.Quota > 0 && e.Size >= e.Quota/100*etcdFullPercent:
		f.Code, f.Severity = EtcdFull, Critical
	case e.Quota > 0 && e.Size >= e.Quota/100*etcdLowPercent:
		f.Code, f.Severity = EtcdLow, Warning
	default:
		return nil
	}
	return []Finding{f}
}
