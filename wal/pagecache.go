package wal

import (
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// The log may have cachedBlocks blocks of cachedBlockBytes in the page cache.
const cachedBlockBytes, cachedBlocks = 4 << 20, 64

// pageCache keeps the log from displacing other files in the kernel's page cache. The blocks that were used last stay,
// because the readers of several groups follow each other through the same files.
type pageCache struct {
	mu     sync.Mutex
	blocks []fileBlock // the least recently used first; nil before start
}

type fileBlock struct {
	file   osFile
	number int64
}

// start is called after recovery, which may need pages that a failed sync has left only in the cache.
func (c *pageCache) start() { c.blocks = make([]fileBlock, 0, cachedBlocks) }

// note records that n bytes at off may be in the page cache, and drops older ones.
func (c *pageCache) note(s *segment, off, n int64) {
	file, ok := s.f.(osFile)
	for number := off / cachedBlockBytes; ok && number*cachedBlockBytes < off+n; number++ {
		if old, full := c.use(fileBlock{file, number}); full {
			old.file.advise(old.number*cachedBlockBytes, cachedBlockBytes, unix.FADV_DONTNEED)
		}
	}
}

func (c *pageCache) use(b fileBlock) (old fileBlock, full bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.blocks == nil {
		return old, false
	}
	c.blocks = slices.DeleteFunc(c.blocks, func(other fileBlock) bool { return other == b })
	if full = len(c.blocks) == cap(c.blocks); full {
		old = c.blocks[0]
		c.blocks = slices.Delete(c.blocks, 0, 1)
	}
	c.blocks = append(c.blocks, b)
	return old, full
}
