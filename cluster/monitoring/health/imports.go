package health

import (
	"fmt"
	"time"
)

const (
	// Importing means that a namespace follows a Redis server, and refuses clients' writes.
	Importing Code = "importing"
	// ImportStuck means that such an import makes no progress.
	ImportStuck Code = "import-stuck"
)

// ImportSilence is how long an importer may be silent before it counts as gone. It reports every second.
const ImportSilence = 10 * time.Second

// Import is the last report of the process that imports a namespace from Redis.
type Import struct {
	Namespace string    `json:"-"`
	Source    string    `json:"source"`
	Host      string    `json:"host"` // of the importer
	Reported  time.Time `json:"reported"`
	// Progress describes the state for people. Problem says why it doesn't change.
	Progress string `json:"progress"`
	Problem  string `json:"problem,omitempty"`
	// KeysLeft are the keys of the first copy that aren't loaded yet.
	KeysLeft   int64   `json:"keys_left"`
	LagBytes   int64   `json:"lag_bytes"`
	LagSeconds float64 `json:"lag_seconds"`
}

func imports(p *Picture) (all []Finding) {
	for _, i := range p.Imports {
		what := fmt.Sprintf("the import of namespace %s from %s", i.Namespace, i.Source)
		f := Finding{Code: ImportStuck, Severity: Warning, Fails: true, Partition: i.Namespace}
		switch {
		case i.Problem != "":
			f.Reason = what + " makes no progress"
			f.withData = f.Reason + ": " + i.Problem
			f.Action = "see the output of zankv-cdc import on " + i.Host
		case p.Now.Sub(i.Reported) > ImportSilence:
			f.Reason = fmt.Sprintf("%s has been silent since %s", what, i.Reported.UTC().Format(time.RFC3339))
			f.Action = "start zankv-cdc import on " + i.Host + " again, or give the import up with --abort"
		default:
			f.Code, f.Fails = Importing, false
			f.Reason = fmt.Sprintf("%s is under way, so clients can't write there: %s", what, i.Progress)
			f.Action = "zankv-cdc import --cutover opens the namespace"
		}
		all = append(all, f)
	}
	return all
}
