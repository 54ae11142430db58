package event

import "google.golang.org/protobuf/encoding/protowire"

// An entry may end with receipts: the replies to the forwarded writes that its event settles. They are no part of the
// change. Decode skips them, the chain doesn't cover them, and the feed doesn't send them. Only a partition's replicas
// know their format.

// AppendReceipts adds receipts to the logged form of an event. Without receipts it returns data.
func AppendReceipts(data, receipts []byte) []byte { return putBytes(data, tagReceipts, receipts) }

// CutReceipts splits an entry's data into the logged form of its event and the receipts. Both point into data. It
// doesn't check the event: data that Decode refuses has no receipts.
func CutReceipts(data []byte) (logged, receipts []byte) {
	r := reader{b: data[min(1, len(data)):]}
	for len(r.b) > 0 {
		at := len(data) - len(r.b)
		switch tag := r.tag(); {
		case tag == tagReceipts:
			if receipts = r.bytes(); r.why == "" && len(r.b) == 0 {
				return data[:at], receipts
			}
		case protowire.Type(tag&7) == protowire.BytesType:
			r.bytes()
		default:
			r.skip(tag)
		}
	}
	return data, nil
}
