package nodeapi

import (
	"errors"

	"github.com/zankv/zankv/cluster/partition/primacy"
)

// Switch is the request of POST /switch for one namespace. The body maps names to requests. Without a Call and
// Await, it only reads.
type Switch struct {
	Call *primacy.Call `json:"call,omitempty"`
	// Await waits for up to a second until the checkpoints cover another cluster's ends.
	Await *primacy.Ends `json:"await,omitempty"`
}

// maxPartitions is far above the partitions of any namespace.
const maxPartitions = 1 << 16

// Validate returns an error if the request is malformed.
func (s Switch) Validate() error {
	ends := s.Await
	if c := s.Call; c != nil {
		switch {
		case ends != nil:
			return errors.New("want either a call or ends to await")
		case c.Kind == primacy.Accept && c.Grant == nil:
			return errors.New("accept needs a grant")
		case c.Kind == primacy.Accept:
			ends = &c.Grant.Ends
		case c.Kind == primacy.Yield && c.Rank.Generation < 1:
			return errors.New("yield needs a generation")
		}
	}
	if ends != nil && (ends.Cluster == "" || ends.Partitions == 0 || ends.Partitions > maxPartitions) {
		return errors.New("the ends need a cluster and its number of partitions")
	}
	return nil
}

// Switched is the answer of /switch for one namespace. The body has one for each, by name. It leaves out
// databases, and names that the cluster doesn't know.
type Switched struct {
	// Side may be incomplete after a Refusal or an Error.
	primacy.Side
	// Lag is set by Await and by the call Accept.
	Lag primacy.Lag `json:"lag,omitzero"`
	// After a Refusal the call has changed nothing. After an Error it may have taken effect.
	Refusal *primacy.Refusal `json:"refusal,omitempty"`
	Error   string           `json:"error,omitempty"`
}

// Unrecorded returns the record that stands for a partition's role while its namespace has none.
func (r *Role) Unrecorded() primacy.Record {
	return primacy.Record{}.Current(primacy.Partition{
		Switched: r.Position != "", Closed: r.SyncerWriteOnly, Generation: r.Generation, Sole: r.Sole,
	})
}
