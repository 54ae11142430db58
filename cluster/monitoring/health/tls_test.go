package health

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
)

func TestCertificates(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		age, left, authority time.Duration
		problem              string
		want                 Code
		says                 string
	}{
		{age: 300 * day, left: 31 * day, authority: 31 * day},
		{age: day / 2, left: day / 2, authority: 900 * day},
		{age: day, left: day / 4, authority: 900 * day, want: TLSExpiring, says: "TLS certificate"},
		{age: 300 * day, left: 29 * day, authority: 900 * day, want: TLSExpiring, says: "expires at 2030-01-30"},
		{age: day, left: 300 * day, authority: 29 * day, want: TLSExpiring, says: "authority"},
		{age: 300 * day, left: -day, authority: 29 * day, want: TLSExpired, says: "TLS certificate"},
		{age: 300 * day, left: day, authority: -day, want: TLSExpired, says: "authority"},
		{age: day, left: 300 * day, authority: 900 * day, problem: "no PEM", want: TLSFiles, says: "no PEM"},
	} {
		cert := &secure.Certificate{
			Issued: now.Add(-c.age), Expires: now.Add(c.left), AuthorityExpires: now.Add(c.authority), Problem: c.problem,
		}
		for _, r := range []*Report{
			new(Watch).Judge(&Picture{Node: 1, Now: now, Certificate: cert}),
			new(Watch).JudgeCluster(&Cluster{Now: now, Certificate: cert}),
		} {
			got := ""
			for _, f := range r.Findings {
				got += fmt.Sprint(f.Code, " ", f.Reason)
			}
			if len(r.Findings) != min(len(c.want), 1) || !strings.HasPrefix(got, string(c.want)) ||
				!strings.Contains(got, c.says) {
				t.Errorf("%+v: found %q", c, got)
			}
		}
	}
}

func TestCertificatesOfEtcd(t *testing.T) {
	end := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	known := []secure.Lifetime{{Use: secure.OfEtcd, Subject: "CN=e1", Issued: end.AddDate(-2, 0, 0), Expires: end}}
	for days, want := range map[int]string{-31: `^\[\]$`, -29: `tls-expiring.*of etcd "CN=e1"`, 1: "tls-expired"} {
		now := end.AddDate(0, 0, days)
		for _, r := range []*Report{
			new(Watch).Judge(&Picture{Node: 1, Now: now, Lifetimes: known}),
			new(Watch).JudgeCluster(&Cluster{Now: now, Lifetimes: known}),
		} {
			if got := fmt.Sprint(r.Findings); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("on day %d: %s", days, got)
			}
		}
		advice := (&Etcd{Away: "no answer"}).conditions(known, now)[0].Action
		if strings.HasPrefix(advice, "renew") != (days > 0) {
			t.Errorf("on day %d, the advice is: %s", days, advice)
		}
	}
}
