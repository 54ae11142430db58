package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/changefeed"
)

// sinkReceipt identifies a record batch that a partition had. A broker loses only the end of a partition, so while it
// has this batch, it has lost nothing before it.
type sinkReceipt struct {
	topic uint32 // hash of the topic's id
	next  int64  // offset after the batch
	batch uint32 // hash of the batch's producer id, epoch and first sequence number; compaction keeps those

	// checked is cluster.disruptions before the batch was last known to be there, or unchecked.
	checked int64
	// order is higher for later receipts of a ledger.
	order int64
}

const unchecked = -1

func hashTopicID(id string) uint32 { return crc32.Checksum([]byte(id), castagnoli) }

func (p producer) hash() uint32 {
	b := be.AppendUint16(be.AppendUint64(nil, uint64(p.id)), uint16(p.epoch))
	return crc32.Checksum(be.AppendUint32(b, uint32(p.sequence)), castagnoli)
}

// hasLost reports whether a partition has lost a receipt's batch. Compaction and retention aren't losses: they leave
// the batch's offsets unused. After a loss the partition ends earlier, or another batch has these offsets.
// A deleted topic gives errNoTopic.
func (cl *cluster) hasLost(ctx context.Context, at place, r sinkReceipt, m *changefeed.Meter) (bool, error) {
	c := batchReader{cluster: cl, topic: at.topic, partition: at.partition, offset: r.next - 1, bytes: 1, meter: m}
	c.vet = refuseMissing
	defer c.close()
	// The end comes first. Other writers may fill the lost offsets at any time, and then only the fetch shows the loss.
	if end, err := c.end(ctx); err != nil || end < r.next {
		return err == nil, err
	}
	found, err := c.batch(ctx)
	if err != nil && !errors.Is(err, errOffset) {
		return false, err
	}
	return found && c.info.offset < r.next && c.info.producer.hash() != r.batch, nil
}

// refuseMissing fails with errNoTopic instead of waiting for a topic that all brokers should know.
func refuseMissing(r *route) error {
	if errors.Is(r.err, kafkago.UnknownTopicOrPartition) {
		return errNoTopic
	}
	return nil
}

// Saved receipts are text, the newest first, separated by spaces:
//
//	TOPIC/TOPIC-HASH:PARTITION:NEXT:BATCH-HASH
//
// The hashes are hexadecimal. TOPIC is left out if it is that of the receipt before.
const receiptNumbers = "%x:%d:%d:%x"

// formatReceipts returns as many of the newest receipts as fit into a checkpoint.
func formatReceipts(all map[place]sinkReceipt) string {
	newestFirst := func(a, b place) int { return cmp.Compare(all[b].order, all[a].order) }
	var text strings.Builder
	topic := ""
	for _, at := range slices.SortedFunc(maps.Keys(all), newestFirst) {
		r := all[at]
		field := fmt.Sprintf("/"+receiptNumbers+" ", r.topic, at.partition, r.next, r.batch)
		if at.topic != topic {
			field, topic = at.topic+field, at.topic
		}
		if text.Len()+len(field) > changefeed.MaxReceiptBytes {
			break
		}
		text.WriteString(field)
	}
	return strings.TrimSpace(text.String())
}

// parseReceipts reads the result of formatReceipts.
func parseReceipts(text string) (map[place]sinkReceipt, error) {
	all := map[place]sinkReceipt{}
	var at place
	for i, field := range strings.Fields(text) {
		topic, numbers, _ := strings.Cut(field, "/")
		at.topic = cmp.Or(topic, at.topic)
		r := sinkReceipt{checked: unchecked, order: int64(-i)}
		_, err := fmt.Sscanf(numbers, receiptNumbers, &r.topic, &at.partition, &r.next, &r.batch)
		if err != nil || at.topic == "" {
			return nil, fmt.Errorf("invalid receipt %.80q", field)
		}
		all[at] = r
	}
	return all, nil
}
