package plan

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
)

// A patch is one run of a script. Split divides a larger one.
const mostPatched, MostPatchBytes = 20_000, 8 << 20

// Patch changes some registers of a key that exists, and leaves the others to its clients. A line has it as JSON in
// base64.
type Patch struct {
	Type event.Type `json:"type"`
	// Expiry has the key's expiry before and after, in ms. It is nil if the expiry stays.
	Expiry   *[2]int64       `json:"expiry,omitempty"`
	Elements []ElementChange `json:"elements,omitempty"`
}

// The indexes of a register's two states in a Patch.
const Before, After = 0, 1

// ElementChange is a field or a member before and after. nil is an absent one.
type ElementChange struct {
	Name   []byte      `json:"name"`
	States [2]*Element `json:"states"`
}

// Element is the content of a field or a member.
type Element struct {
	Value []byte `json:"value,omitempty"`
	// Score is a member's score, or a field's expiry in ms. It is text, because JSON has no infinity.
	Score string `json:"score"`
}

// NewElement returns an element that exists.
func NewElement(value []byte, score float64) *Element {
	return &Element{value, strconv.FormatFloat(score, 'g', 17, 64)}
}

// Equal reports whether both are absent, or have the same content.
func (e *Element) Equal(other *Element) bool {
	if e == nil || other == nil {
		return e == other
	}
	return e.Score == other.Score && bytes.Equal(e.Value, other.Value)
}

// Reversed returns the patch that takes this one back.
func (p *Patch) Reversed() *Patch {
	back := &Patch{Type: p.Type, Elements: slices.Clone(p.Elements)}
	if p.Expiry != nil {
		back.Expiry = &[2]int64{p.Expiry[After], p.Expiry[Before]}
	}
	for i := range back.Elements {
		slices.Reverse(back.Elements[i].States[:])
	}
	return back
}

func (p *Patch) encoded() []byte {
	text, _ := json.Marshal(p) // its types can't fail
	return text
}

// Sum returns the digest that the patch's line has as Entry.Sum.
func (p *Patch) Sum() string {
	sum := sha256.Sum256(p.encoded())
	return hex.EncodeToString(sum[:16])
}

// Empty reports whether the patch changes nothing.
func (p *Patch) Empty() bool { return p.Expiry == nil && len(p.Elements) == 0 }

// Size returns the bytes of the names and values. p may be nil.
func (p *Patch) Size() (n int) {
	if p == nil {
		return 0
	}
	for i := range p.Elements {
		n += p.Elements[i].size()
	}
	return n
}

func (e *ElementChange) size() int {
	const overhead = 64
	n := overhead + len(e.Name)
	for _, state := range e.States {
		if state != nil {
			n += len(state.Value)
		}
	}
	return n
}

// Split returns parts that each fit into one run of a script. The first one has the expiry. An empty patch has none.
func (p *Patch) Split() (parts []*Patch) {
	part, size := &Patch{Type: p.Type, Expiry: p.Expiry}, 0
	for _, e := range p.Elements {
		if len(part.Elements) == mostPatched || size > MostPatchBytes {
			parts, part, size = append(parts, part), &Patch{Type: p.Type}, 0
		}
		part.Elements, size = append(part.Elements, e), size+e.size()
	}
	if part.Empty() {
		return parts
	}
	return append(parts, part)
}

func parsePatch(word string) (*Patch, error) {
	p := new(Patch)
	text, err := base64.StdEncoding.DecodeString(word)
	if err = cmp.Or(err, json.Unmarshal(text, p)); err != nil {
		return nil, fmt.Errorf("the patch is damaged: %w", err)
	}
	return p, nil
}
