package placedriver

import (
	"net/http"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/meta"
)

// recipient returns the driver's identity on its HTTP port.
func (d *Driver) recipient() direct.Recipient {
	return direct.Recipient{Cluster: d.opts.ClusterID, Doubt: d.doubt, Others: func(address string) bool {
		return address != d.opts.Self.ID &&
			slices.ContainsFunc(d.opts.Drivers.View().Drivers, func(other meta.Driver) bool { return other.ID == address })
	}}
}

// doubt is direct.Recipient.Doubt.
func (d *Driver) doubt(string) string {
	if v := d.opts.Drivers.View(); v.Frozen || v.Revision == 0 {
		return direct.WithoutEtcd
	}
	// A survey begins up to an interval before a request, and a silent node prolongs it.
	s := d.survey.last.Load()
	if (s.mostlySilent() || s.missesLeader()) && time.Since(s.at) < d.opts.Interval+3*askWithin {
		return "is cut off from some data nodes"
	}
	return ""
}

// surveyed is answered for a question that may make a survey, which decides the driver's doubt.
func (d *Driver) surveyed(answer func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		answered(func(r *http.Request) (any, error) {
			defer d.recipient().Sign(w.Header())
			return answer(r)
		})(w, r)
	}
}
