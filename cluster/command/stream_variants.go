package command

// XREAD and XREADGROUP wait only with BLOCK. Without it they run like any other command. With it, XREAD
// goes to the partition's leader like a write, because only there it can wait.

// mayWait returns the spec of a command that waits with BLOCK, with its variants.
func mayWait(s *Spec) *Spec {
	plain, waiting := *s, *s
	plain.Flags &^= Blocking
	if s.Flags&Write == 0 {
		waiting.Flags |= Write | MayWrite
	}
	s.Variants = []*Spec{&plain, &waiting}
	return s
}

// variant returns the spec for the arguments.
func (s *Spec) variant(args [][]byte) *Spec {
	switch {
	case s.onFeed != nil && s.namesFeed(args):
		return s.onFeed
	case s.Flags&Blocking == 0 || len(s.Variants) == 0:
		return s
	case BlockAt(args) > 0:
		return s.Variants[1]
	}
	return s.Variants[0]
}

// BlockAt returns the index of the time that XREAD or XREADGROUP waits, in ms. It is 0 if the command
// doesn't wait. The last one counts if there are several.
func BlockAt(args [][]byte) (at int) {
	for i := 1; i+1 < len(args); i++ {
		switch {
		case equalFold(args[i], "block"):
			at = i + 1
			i++
		case equalFold(args[i], "count"), equalFold(args[i], "claim"):
			i++
		case equalFold(args[i], "group"):
			i += 2
		case equalFold(args[i], "streams"):
			return at
		}
	}
	return at
}

// FeedVariant returns the spec for a command that reads change events, which the front end answers; nil
// if there is none.
func (s *Spec) FeedVariant() *Spec {
	if s.Group != "stream" {
		return nil
	}
	return feedVariants[s.Name]
}

var feedVariants = map[string]*Spec{"xread": ofFeed("xread"), "xrange": ofFeed("xrange")}

func ofFeed(name string) *Spec {
	base := table[name]
	feed := *base
	feed.Scope, feed.Run, feed.Variants = ScopeConnection, nil, nil
	base.Variants = append(base.Variants, &feed)
	return &feed
}
