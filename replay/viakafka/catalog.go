package viakafka

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cdc/kafka"
)

// catalog is the content of the catalog's topic: the last directory, and the latest version of each
// library. It is for one goroutine, but its slices and inner maps are replaced and never changed.
type catalog struct {
	// cluster is the source's id. If it is empty, the first record sets it.
	cluster   string
	directory []Entry
	// listed is when the directory was written; 0 if the topic has none.
	listed    int64
	libraries map[string]map[string]library.Library // by namespace and name

	topic *kafka.RawTopic
	// The records from first to next were read.
	first, next int64
	parts       assembler
}

// read reads the new records. If older ones have expired or were deleted, it reads all again, so
// that the producer notices what is missing. Only the directory stays until another one comes.
func (c *catalog) read(ctx context.Context, s *shelf) error {
	if c.topic != s.RawTopic || c.first != s.First || c.next > s.End {
		*c = catalog{cluster: c.cluster, directory: c.directory, topic: s.RawTopic, first: s.First, next: s.First}
	}
	if c.next == s.End {
		return nil
	}
	var h header
	err := s.Scan(ctx, 0, c.next, s.End, func(r *kafka.RawRecord) error {
		part, err := s.parse(&h, r.Value, c.cluster)
		if err != nil {
			return err
		}
		c.cluster = h.cluster
		body, _, err := c.parts.add(ctx, &h, part)
		if err == nil {
			err = eachItem(body, func(tag byte, content []byte) error { return c.take(&h, tag, content) })
		}
		if err == nil {
			c.next = r.Offset + 1
		}
		return err
	})
	return failure(s.name, err)
}

func (c *catalog) take(h *header, tag byte, content []byte) error {
	switch tag {
	case tagDirectory:
		var all []Entry
		if err := parseJSON(content, &all); err != nil {
			return err
		}
		c.directory, c.listed = all, h.written
		return nil
	case tagLibrary:
		var p published
		if err := parseJSON(content, &p); err != nil {
			return err
		}
		if p.ProfileOf != "" {
			p.Namespace = profileKey(p.ProfileOf)
		}
		c.addLibrary(cmp.Or(p.IndexOf, p.Namespace), library.Library{Name: p.Name, Time: p.Time, Code: p.Code})
		return nil
	}
	return unknownItem(tag)
}

func (c *catalog) addLibrary(namespace string, l library.Library) {
	if before, ok := c.libraries[namespace][l.Name]; ok && !l.Version().Later(before.Version()) {
		return
	}
	all := map[string]library.Library{}
	maps.Copy(all, c.libraries[namespace])
	all[l.Name] = l
	if c.libraries = maps.Clone(c.libraries); c.libraries == nil {
		c.libraries = map[string]map[string]library.Library{}
	}
	c.libraries[namespace] = all
}

// versions returns the versions of a namespace's libraries.
func (c *catalog) versions(namespace string) library.Set {
	set := library.Set{}
	for name, l := range c.libraries[namespace] {
		set[name] = l.Version()
	}
	return set
}

func (c *catalog) entry(namespace string) (Entry, bool) {
	i := slices.IndexFunc(c.directory, func(e Entry) bool { return e.Name == namespace })
	if i < 0 {
		return Entry{}, false
	}
	return c.directory[i], true
}
