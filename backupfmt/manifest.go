package backupfmt

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// ManifestFormat is the latest format of manifests for one database without indexes.
const ManifestFormat = 3

// databasesFormat is that of a manifest with further databases.
const databasesFormat = 4

// indexesFormat is that of a manifest with indexes, and the latest that this program reads.
const indexesFormat = 5

// Manifest describes a complete backup. New fields may be added; Format changes only if an old
// reader would misunderstand the manifest or the files.
type Manifest struct {
	// Format is the number of the oldest backup format that can hold all of these files. Encode sets it.
	Format int `json:"format"`
	// Tool is the version of the program that made the backup.
	Tool      string `json:"tool"`
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace"`
	// Hash and Partitions say how the namespace was partitioned.
	Hash       string `json:"partition_hash"`
	Partitions int    `json:"partitions"`
	// Table is the only table in the backup, escaped as in file names. It is nil if the backup has
	// all keys of the namespace.
	Table *string `json:"table"`
	// Types are the types in the backup. Keys of other types are left out.
	Types []string `json:"types"`
	// Date is the date in the files' names.
	Date     string    `json:"date"`
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished"`
	// Clusters are the ids to which the facts files refer by number, from 1.
	Clusters []string `json:"clusters"`
	Cuts     []Cut    `json:"cuts"`
	Files    []File   `json:"files"`
	// Libraries are the codes of the libraries of functions. A backup of some tables or types has none.
	Libraries [][]byte `json:"libraries,omitempty"`
	// Indexes are the definitions of the secondary indexes, each an FT.CREATE in one line with its
	// arguments quoted as in Go. A backup of some tables or types has none.
	Indexes [][]byte `json:"indexes,omitempty"`
	// FieldExpiries is set if facts files have entries of fields.
	FieldExpiries bool `json:"field_expiries,omitempty"`
	// Archive has the changes since the cuts; nil if the backup was made without one.
	Archive *Archive `json:"archive,omitempty"`
	// Databases are the backups of the namespace's databases besides 0, by number. It is empty if
	// there were none, and nil if the program that made the backup didn't look for them.
	Databases []Database `json:"databases,omitzero"`
	// Settings is nil unless the backup was made with them. Readers that don't know them still restore all keys.
	Settings *Settings `json:"settings,omitempty"`
}

// Settings is what a namespace had beside its keys when the backup began.
type Settings struct {
	// Profile has the users and the password as hashes, the settings that clients notice, and the changefeeds'
	// definitions. Its JSON is that of package cluster/peer/profile.
	Profile json.RawMessage `json:"profile"`
	// Scripts are the codes that EVALSHA can name.
	Scripts [][]byte `json:"scripts,omitempty"`
}

// Database names the backup of a further database. It is an ordinary backup of that database's
// namespace, in the folder "databases" beside the manifest.
type Database struct {
	Number   int    `json:"number"`
	Manifest string `json:"manifest"`
	// Started is as in that manifest. It tells the backup from another one of the same name.
	Started time.Time `json:"started"`
}

// Archive names the archive of a changefeed.
type Archive struct {
	URI        string `json:"uri"`
	Changefeed string `json:"changefeed"`
}

// Cut is the moment at which a partition was read. The backup has exactly the changes up to
// Position.
type Cut struct {
	Partition uint32 `json:"partition"`
	// Position is the last event in the backup; "0-0" if there was none. Chain is the feed's chain
	// there, and History the id of the history that the position belongs to.
	Position event.Position `json:"position"`
	History  event.History  `json:"history"`
	Chain    event.Chain    `json:"chain"`
	// Time is the partition's wall clock there. Keys that had expired by then are left out.
	Time time.Time `json:"time"`
	// Clock is the partition's hybrid clock there, ns since 1970. All versions up to it are in the
	// backup.
	Clock int64 `json:"clock,string"`
	Keys  int64 `json:"keys"`
}

// File is a ZANKV file with its facts file.
type File struct {
	Name  string `json:"name"`
	Keys  int64  `json:"keys"`
	Bytes int64  `json:"bytes"`
	// SHA256 has 64 hexadecimal digits.
	SHA256 string `json:"sha256"`
	Facts  struct {
		Name   string `json:"name"`
		Bytes  int64  `json:"bytes"`
		SHA256 string `json:"sha256"`
	} `json:"facts"`
}

// Keys returns the number of keys in the backup.
func (m *Manifest) Keys() (n int64) {
	for i := range m.Files {
		n += m.Files[i].Keys
	}
	return n
}

// Whole reports whether the backup has the whole namespace, as far as the program that made it
// could: older ones left out the types of later formats.
func (m *Manifest) Whole() bool {
	return m.Table == nil && !slices.ContainsFunc(Types, func(t Type) bool {
		return types[t].manifest == 1 && !slices.Contains(m.Types, t.String())
	})
}

// Bytes returns the size of the backup's files.
func (m *Manifest) Bytes() (n int64) {
	for i := range m.Files {
		n += m.Files[i].Bytes + m.Files[i].Facts.Bytes
	}
	return n
}

// Encode returns the manifest's JSON.
func (m *Manifest) Encode() ([]byte, error) {
	m.Format = 1
	if len(m.Libraries) > 0 {
		m.Format = 2
	}
	if m.FieldExpiries {
		m.Format = 3
	}
	if len(m.Databases) > 0 {
		m.Format = databasesFormat
	}
	if len(m.Indexes) > 0 {
		m.Format = indexesFormat
	}
	for i := range m.Files {
		if name, ok := ParseName(m.Files[i].Name); ok {
			m.Format = max(m.Format, types[name.Type].manifest)
		}
	}
	data, err := json.MarshalIndent(m, "", "  ")
	return append(data, '\n'), err
}

// ParseManifest reads a manifest's JSON. file is its name, for errors.
func ParseManifest(data []byte, file string) (*Manifest, error) {
	var m Manifest
	if err := json.Unmarshal(data, &m); err != nil {
		at := int64(len(data))
		if bad, ok := err.(*json.SyntaxError); ok {
			at = bad.Offset
		}
		return nil, &Error{File: file, Offset: at, Err: fmt.Errorf("%w: %w", ErrCorrupt, err)}
	}
	switch {
	case m.Format == 0:
		return nil, &Error{File: file, Err: fmt.Errorf("%w: it has no format", ErrForeign)}
	case m.Format > indexesFormat:
		return nil, &Error{File: file, Err: fmt.Errorf("%w %d of the manifest; this program reads %d", ErrVersion, m.Format, indexesFormat)}
	case m.Format == databasesFormat && len(m.Databases) == 0, m.Format == indexesFormat && len(m.Indexes) == 0:
		err := fmt.Errorf("%w: it lacks the databases or indexes that format %d stands for", ErrCorrupt, m.Format)
		return nil, &Error{File: file, Err: err}
	}
	return &m, nil
}
