package statecheck

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"regexp"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// format reads the records of one changefeed.
type format struct{ spec *changefeed.Spec }

// id returns the key of a Redis key's records, in the short form if any topic could need that.
func (f format) id(key []byte) []byte {
	return message.ShortKey(message.StateKey(f.spec, key), message.MinMaxBytes)
}

// fields has those of a content, and of the envelopes around it.
type fields struct {
	Payload, After *fields
	Type, Encoding string
	Value          json.RawMessage
	ExpireAt       int64           `json:"expire_at"`
	FieldsExpireAt json.RawMessage `json:"fields_expire_at"`
	TooLarge       bool            `json:"too_large"`
}

// record returns the topic's half of a pair. Only a tombstone removes a key, and a record in another format equals
// no content.
func (f format) record(m *message.Message, where string) *pair {
	p := &pair{sides: sides{Place: crc32.ChecksumIEEE([]byte(where))}}
	if m.Kind == message.StateGone {
		return p
	}
	var err error
	if p.key, _, err = message.StateHead(m.Value); err != nil {
		p.key = bytes.Clone(m.Key)
	}
	content := parse(m.Value)
	if f.spec.Schemas {
		content = cmp.Or(content.Payload, new(fields))
	}
	if f.spec.Format == changefeed.Debezium {
		content = cmp.Or(content.After, new(fields))
	}
	p.Last = f.sum(content)
	return p
}

// parse returns empty fields for a text that isn't a record.
func parse(text []byte) *fields {
	content := new(fields)
	if json.Unmarshal(text, content) != nil {
		return new(fields)
	}
	return content
}

// hashes matches the results of masks. Their secret never leaves the cluster.
var hashes = regexp.MustCompile(`"[0-9a-f]{32}\\?"`)

func (f format) sum(c *fields) value {
	v := value{Exists: true, Digest: c.digest(c.Value), ExpireAt: c.ExpireAt, Large: c.TooLarge}
	if f.spec.HashesValues() {
		v.Unhashed = c.digest(hashes.ReplaceAll(c.Value, nil))
		v.Opaque = c.Encoding != "" || c.Type == "zset" // hashes decide the order of the scores
	}
	return v
}

func (c *fields) digest(value []byte) [16]byte {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %d %q ", c.Type, c.Encoding, c.ExpireAt, c.FieldsExpireAt)
	h.Write(value)
	return [16]byte(h.Sum(nil))
}
