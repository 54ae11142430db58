// The allocator. It enforces the memory limit, and it knows all blocks of a machine, so it can free
// a Lua state that was abandoned in the middle of an operation.
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "machine.h"

// What a block costs beyond its size: its link, and about as much inside malloc.
#define OVERHEAD (2 * sizeof(struct link))

// Lua collects garbage when its memory has doubled. Near the limit it does so at this percentage,
// so that garbage doesn't end a run.
#define TIGHT_PAUSE 120

// Machines are charged for whole steps, rounded down. So a small one touches no shared counter.
#define STEP ((size_t)1 << 20)

static atomic_size_t limit_of_all, used_by_all;

void zk_limit_all(size_t bytes) { limit_of_all = bytes; }
size_t zk_used_by_all(void) { return used_by_all; }

// charge sets a machine's part of the memory of all. It fails if the part can't grow so much.
static bool charge(struct machine *m, size_t used) {
	size_t part = used / STEP * STEP;
	if (part == m->charged) {
		return true;
	}
	size_t all = used_by_all, limit = limit_of_all;
	do {
		if (limit && part > m->charged && all - m->charged + part > limit) {
			return false;
		}
	} while (!atomic_compare_exchange_weak(&used_by_all, &all, all - m->charged + part));
	m->charged = part;
	return true;
}

// zk_crowds_others reports whether a machine should drop its garbage, because memory is scarce.
bool zk_crowds_others(struct machine *m) {
	return m->charged && limit_of_all && used_by_all > limit_of_all / 4;
}

// zk_allocate is a lua_Alloc. It never returns NULL for a new block: it abandons the run instead,
// so a script can't catch the error.
void *zk_allocate(void *machine, void *block, size_t old_size, size_t size) {
	struct machine *m = machine;
	size_t others = m->used - (block ? old_size + OVERHEAD : 0);
	if (size > old_size && (size > m->run.memory || others + size > m->run.memory)) {
		zk_abandon(m, ZK_MEMORY);
	}
	zk_allow_abandon(m, false); // malloc takes locks
	if (!charge(m, others + size)) {
		zk_abandon(m, ZK_CROWDED);
	}
	struct link *old = block ? (struct link *)block - 1 : NULL, *new = NULL;
	if (old) {
		link_remove(old);
	}
	if (size == 0) {
		free(old);
	} else if ((new = realloc(old, sizeof *new + size))) {
		link_insert(&m->blocks, new);
	} else {
		free(old);
		zk_abandon(m, ZK_MEMORY);
	}
	m->used = others + (new ? size + OVERHEAD : 0);
	zk_allow_abandon(m, true);
	if (m->used > m->run.memory / 3 && m->L) {
		lua_gc(m->L, LUA_GCSETPAUSE, TIGHT_PAUSE); // only sets a field
	}
	m->swollen |= m->used > m->run.memory / 16;
	return new ? new + 1 : NULL;
}

// zk_free_all stands in for lua_close. No finalizer is lost, because scripts can't make userdata.
void zk_free_all(struct machine *m) {
	for (struct link *block = m->blocks.next, *next; block != &m->blocks; block = next) {
		next = block->next;
		free(block);
	}
	zk_return_memory(m);
	charge(m, 0);
}

// zk_return_memory gives freed memory back to the system, if the machine has had much. malloc would
// keep it for this thread alone.
void zk_return_memory(struct machine *m) {
	if (m->swollen) {
		malloc_trim(0);
		m->swollen = false;
	}
}

// zk_reserve makes room for more bytes behind b's content, and returns that room.
char *zk_reserve(struct machine *m, struct bytes *b, size_t more) {
	if (!b->data || more > b->capacity - b->size) {
		size_t capacity = b->size + b->size / 2 + more + 1024;
		b->data = zk_allocate(m, b->data, b->capacity, capacity);
		b->capacity = capacity;
	}
	return b->data + b->size;
}

void zk_append(struct machine *m, struct bytes *b, const char *data, size_t size) {
	memcpy(zk_reserve(m, b, size), data, size);
	b->size += size;
}
