package redisstream

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	// lifeBits is the number of bits of an id's second half that count a life's messages.
	lifeBits = 40
	// Numbers of a fence: whether the stream had entries before.
	unused, used = 0, 1
	firstNumber  = 2
)

// id is an entry's id: the owner's epoch, and the life with the message's number.
type id struct{ epoch, seq uint64 }

func (i id) String() string { return fmt.Sprintf("%d-%d", i.epoch, i.seq) }

func parseID(s string) (i id, err error) {
	epoch, seq, _ := strings.Cut(s, "-")
	if i.epoch, err = strconv.ParseUint(epoch, 10, 64); err == nil {
		i.seq, err = strconv.ParseUint(seq, 10, 64)
	}
	if err != nil {
		return i, fmt.Errorf("id %.40q of a stream: %w", s, err)
	}
	return i, nil
}

// fenceAfter returns the lowest id of a new life of the owner with an epoch. stream is nil if there
// is none.
func fenceAfter(stream *info, epoch uint64) (id, error) {
	fence := id{epoch, 1<<lifeBits | unused}
	if stream == nil {
		return fence, nil
	}
	last, err := parseID(stream.lastID)
	if err != nil {
		return fence, err
	}
	if last.epoch > epoch {
		return fence, fenced(last.epoch, epoch)
	}
	if last.epoch == epoch {
		// One life more than the next, in case the last one's pending batch reaches into that.
		fence.seq = (last.seq>>lifeBits + 2) << lifeBits
	}
	if stream.length > 0 || last.seq&(1<<lifeBits-1) != unused {
		fence.seq |= used
	}
	return fence, nil
}

// beforeFirst returns the id before that of a life's first message.
func (i id) beforeFirst() id { return id{i.epoch, i.seq&^used + firstNumber - 1} }
