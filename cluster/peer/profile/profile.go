package profile

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// MaxBytes bounds a profile's JSON.
const MaxBytes = 8 << 20

// Profile is what a namespace has beside its keys. Its JSON is stored in partitions, topics and backups.
type Profile struct {
	Cluster    string `json:"cluster"`
	Partitions int    `json:"partitions"`
	Hash       string `json:"partition_hash"`
	// Open says that clients can write. Generation is that of the last opening.
	Open bool `json:"open"`
	store.Generation
	// Settings are the shared settings by name. Users that were deleted up to the time Forgotten aren't listed.
	Settings  map[string]Setting `json:"settings,omitempty"`
	Forgotten int64              `json:"forgotten,omitempty"`
	// Changefeeds are the definitions by id, without links and without those that the cluster keeps for databases.
	Changefeeds []changefeed.Spec `json:"changefeeds,omitempty"`
	// Groups are the consumer groups of the __cdc__ streams, as NAMESPACE/GROUP, in order.
	Groups []string `json:"groups,omitempty"`
	// Carried says that the link which noted the profile merges its settings. Noted is when that cluster last
	// noted a change, in ms since 1970.
	Carried bool  `json:"carried,omitempty"`
	Noted   int64 `json:"noted,omitempty"`
}

// Setting is the version of a user, of the password, or of an option.
type Setting struct {
	// Time is that of the last change, in ms since 1970; 0 if it is unknown.
	Time int64 `json:"time,omitempty"`
	// Digest tells contents apart. It is an option's value, and "" for a deleted user or a default.
	Digest string `json:"digest,omitempty"`
	// Content is set only in an exported profile.
	Content string `json:"content,omitempty"`
}

// clearPassword is the Digest of a password that is stored in clear text. It is never exported.
const clearPassword = "clear text"

// Of returns a namespace's profile without its role and its groups. feeds are the cluster's changefeeds.
func Of(cluster string, ns *meta.Namespace, feeds []changefeed.Spec) *Profile {
	p := &Profile{
		Cluster: cluster, Partitions: ns.Partitions, Hash: ns.PartitionHash, Forgotten: ns.Forgotten,
		Settings: map[string]Setting{},
	}
	for name, at := range ns.Stamps {
		p.Settings[name] = Setting{Time: at}
	}
	for name, content := range ns.Shared() {
		s := Setting{Time: ns.Stamps[name], Digest: content, Content: content}
		switch login, isUser := strings.CutPrefix(name, meta.SharedUser); {
		case isUser:
			s.Digest = userDigest(ns.Users[login])
		case name == meta.SharedPassword && ns.HasClearPassword():
			s.Digest, s.Content = clearPassword, ""
		case name == meta.SharedPassword:
			s.Digest = digest(8, content) // the hash has a salt
		}
		p.Settings[name] = s
	}
	for _, spec := range feeds {
		if isOfFamily(spec.Namespace, ns.Name) && spec.Parent == "" && !spec.IsLink() {
			spec.Layout = layoutOf(&spec, ns, feeds)
			p.Changefeeds = append(p.Changefeeds, portable(spec))
		}
	}
	slices.SortFunc(p.Changefeeds, func(a, b changefeed.Spec) int { return strings.Compare(a.ID, b.ID) })
	return p
}

// userDigest has only 16 bits of the passwords, whose hashes have no salt. So it can't confirm a guess.
func userDigest(u meta.User) string {
	passwords := strings.Join(slices.Sorted(slices.Values(u.Passwords)), " ")
	return digest(6, fmt.Sprintf("%q %q %v", u.Rules, u.AllRules, u.NoPass)) + digest(2, passwords)
}

func digest(bytes int, text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:bytes])
}

func isOfFamily(name, home string) bool {
	for number := range database.Count {
		if name == database.Name(home, number) {
			return true
		}
	}
	return false
}

// layoutOf returns the Layout that a changefeed's successor needs. It names the topics with fewer Kafka partitions than
// the namespace has. The stored definition may leave them to its time of creation, which means nothing elsewhere.
func layoutOf(spec *changefeed.Spec, ns *meta.Namespace, feeds []changefeed.Spec) map[string]uint32 {
	if !spec.KeepsPartitions() {
		return nil
	}
	layout := map[string]uint32{}
	maps.Copy(layout, spec.Layout)
	for i := range feeds {
		if f := &feeds[i]; f.ID == spec.ID || f.Parent == spec.ID {
			layout[f.Namespace] = ns.FirstPartitions(f)
		}
	}
	maps.DeleteFunc(layout, func(_ string, kept uint32) bool { return int(kept) == ns.Partitions })
	return layout
}

// portable returns a definition without its secrets, and without what means something only in its cluster.
func portable(s changefeed.Spec) changefeed.Spec {
	s.SinkURI, s.Archive = changefeed.ListedURI(s.SinkURI), changefeed.ListedURI(s.Archive)
	s.Missed = s.OpenMissed()
	s.MaskKey, s.FromDatabases, s.Created, s.Generation, s.GapsAccepted = nil, nil, 0, 0, 0
	s.Revisions = nil
	if t := s.Takeover; t != nil {
		s.Takeover = &changefeed.Takeover{Founder: t.Founder, Turn: t.Turn}
	}
	return s
}

// WithoutSecrets returns a copy whose settings have no Content.
func (p *Profile) WithoutSecrets() *Profile {
	c := *p
	c.Settings = maps.Clone(p.Settings)
	for name, s := range c.Settings {
		s.Content = ""
		c.Settings[name] = s
	}
	return &c
}

// Plain reports whether the namespace is open, has nothing but defaults, and was never opened by a switch.
func (p *Profile) Plain() bool {
	return len(p.Settings)+len(p.Changefeeds)+len(p.Groups) == 0 && !p.Sole && p.Open
}

// HasClearPassword reports whether the password has no hash, so that no profile holds it.
func (p *Profile) HasClearPassword() bool {
	return p.Settings[meta.SharedPassword].Digest == clearPassword
}

// Changed returns the time of the last change of a user or setting, in ms since 1970.
func (p *Profile) Changed() (last int64) {
	for _, s := range p.Settings {
		last = max(last, s.Time)
	}
	return last
}

// Replaces reports whether p's cluster has become the sole primary since own's was opened.
func (p *Profile) Replaces(own *Profile) bool { return p.Open && p.Sole && p.Rank().Above(own.Rank()) }

// Rank returns that of the cluster's last opening.
func (p *Profile) Rank() primacy.Rank {
	return primacy.Rank{Generation: p.Number, Cluster: p.Cluster, Sole: p.Sole}
}

// Changefeed returns the definition with an id, or nil.
func (p *Profile) Changefeed(id string) *changefeed.Spec {
	if i := slices.IndexFunc(p.Changefeeds, func(s changefeed.Spec) bool { return s.ID == id }); i >= 0 {
		return &p.Changefeeds[i]
	}
	return nil
}

// SamePartitions reports whether each key has the same partition in both namespaces.
func (p *Profile) SamePartitions(other *Profile) bool {
	return p.Partitions == other.Partitions && (p.Hash == other.Hash || p.Partitions == 1)
}

// Encode returns the profile's JSON. Equal profiles have equal bytes.
func (p *Profile) Encode() []byte {
	text, _ := json.Marshal(p) // strings and numbers always encode
	return text
}

// Same reports whether two profiles differ at most in Noted. other may be nil.
func (p *Profile) Same(other *Profile) bool {
	if other == nil {
		return false
	}
	c := *p
	c.Noted = other.Noted
	return slices.Equal(c.Encode(), other.Encode())
}

// Decode reads a profile's JSON.
func Decode(text []byte) (*Profile, error) {
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("profile of %d bytes: want at most %d", len(text), MaxBytes)
	}
	var p Profile
	if err := json.Unmarshal(text, &p); err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	if err := meta.ValidateClusterID(p.Cluster); err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	return &p, nil
}
