package unfinished

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/term"
)

// planFormat changes only if an earlier program would misunderstand a plan.
const planFormat = 1

// Plan holds the choices of a restore's first run, such as its backup. It is stored as JSON.
type Plan struct {
	Format int `json:"format"`
	// Command is a Digest of the options that decide the result, except for --data. Shown is for people.
	Command string `json:"command"`
	Shown   string `json:"shown"`
	// Data is a Digest of --data, and Backup one of the backup that was found there.
	Data   string `json:"data"`
	Backup string `json:"backup"`
	// Tables are Digests of the tables that get keys. It is nil if any table may.
	Tables   []string `json:"tables,omitempty"`
	IfAbsent bool     `json:"if_absent,omitempty"`
	// Moments are those of the databases, by number. It is empty if no archive is read.
	Moments map[int]pitr.Moment `json:"moments,omitempty"`
	// Lacks says what the archives couldn't give. A run that stops at Moments doesn't meet these problems.
	Lacks []string `json:"lacks,omitempty"`
	// Claims are Digests of the collections that may be half written.
	Claims []string `json:"claims,omitempty"`
}

// Overlaps reports whether two restores may write the same keys.
func (p *Plan) Overlaps(other *Plan) bool {
	return p.Tables == nil || other.Tables == nil ||
		slices.ContainsFunc(p.Tables, func(table string) bool { return slices.Contains(other.Tables, table) })
}

// Record is an unfinished restore.
type Record struct {
	Plan
	ID    string
	Began time.Time
	run   string
}

// String describes the restore for people.
func (r *Record) String() string {
	return fmt.Sprintf("the restore that began at %s (%s)", r.Began.Format(time.RFC3339), term.Plain(r.Shown))
}

// Digest returns a short name for a list of texts.
func Digest(texts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", texts))
	return hex.EncodeToString(sum[:12])
}
