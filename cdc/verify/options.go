package verify

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/perpartition"
	"github.com/zankv/zankv/cdc/event"
)

// DefaultMaxPartitions is the default of Options.MaxPartitions.
const DefaultMaxPartitions = 4096

// Options configure a check.
type Options struct {
	// AllowReplays accepts complete repeats of the last events, as a reader gets them after a
	// reconnect.
	AllowReplays bool
	// Expect has the known facts about partitions, by number. Default applies to all others.
	Expect  map[uint32]Expect
	Default Expect
	// MaxPartitions limits the number of partitions in a stream; 0 means DefaultMaxPartitions.
	MaxPartitions int
	// Stdin is the reader for the source "-".
	Stdin io.Reader
	// Progress is called about once a second, from one goroutine at a time.
	Progress func(Progress)
	// Cluster, Namespace and Changefeed replace {cluster}, {namespace} and {changefeed} in the name
	// of an archive or a topic.
	Cluster, Namespace, Changefeed string
	// GiveUp is how long to wait for a live partition that no replica serves; 0 means 30 s. Dial
	// are the options for its connections.
	GiveUp time.Duration
	Dial   []grpc.DialOption
	Logger *slog.Logger
}

// Expect has facts about a partition's stream that are known beforehand.
type Expect struct {
	// After is the event after which the stream must begin; nil if unknown.
	After *Place
	// Until is a position that the stream must reach, with an event or a heartbeat; zero accepts
	// any end. UntilHistory is the history that the position belongs to; zero accepts any.
	Until        event.Position
	UntilHistory event.History
}

// Place is the position of an event, with its history and the chain there, if known. The chain at
// the zero position is always known.
type Place struct {
	Position   event.Position
	History    event.History
	Chain      event.Chain
	ChainKnown bool
}

// Progress is the progress of a check.
type Progress struct {
	Bytes, Lines   int64
	BytesPerSecond float64
	Elapsed        time.Duration
}

// ParsePlace parses a position, optionally with its history or its chain: "2-1041",
// "2-1041@9f2c51d0a7b3e644" or "2-1041:9f2c…".
func ParsePlace(s string) (Place, error) {
	position, chain, ok := strings.Cut(s, ":")
	p, history, err := event.ParsePositionOf(position)
	if err != nil {
		return Place{}, err
	}
	place := Place{Position: p, History: history, ChainKnown: p.IsZero()}
	if ok {
		place.Chain, err = event.ParseChain(chain)
		place.ChainKnown = true
	}
	return place, err
}

// Expecting parses the command line's expectations. from is "", a Place for all partitions, or
// "0=Place,1=Place …" for some. until is the same with positions.
func (o *Options) Expecting(from, until string) error {
	err := o.each("from", from, func(e *Expect, value string) error {
		place, err := ParsePlace(value)
		e.After = &place
		return err
	})
	if err != nil {
		return err
	}
	return o.each("until", until, func(e *Expect, value string) (err error) {
		e.Until, e.UntilHistory, err = event.ParsePositionOf(value)
		return err
	})
}

func (o *Options) each(name, list string, set func(e *Expect, value string) error) error {
	if list == "" {
		return nil
	}
	for _, item := range perpartition.Split(list) {
		if !item.Named {
			if err := set(&o.Default, item.Place); err != nil {
				return fmt.Errorf("verify: %s %q: %w", name, item, err)
			}
			continue
		}
		n, err := item.Number()
		if err != nil {
			return fmt.Errorf("verify: %s %w", name, err)
		}
		if o.Expect == nil {
			o.Expect = make(map[uint32]Expect)
		}
		e, there := o.Expect[n]
		if !there {
			e = o.Default
		}
		if err := set(&e, item.Place); err != nil {
			return fmt.Errorf("verify: %s %q: %w", name, item, err)
		}
		o.Expect[n] = e
	}
	return nil
}

func (o *Options) expect(partition uint32) Expect {
	if e, ok := o.Expect[partition]; ok {
		return e
	}
	return o.Default
}
