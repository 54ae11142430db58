// A hash over all bytes of a long string, as in Redis 7.
//
// Lua keeps one copy of each string, in a hash table, and hashes only about 32 bytes of a longer one.
// JSON documents of one length that differ in an id then all collide, and reading 10^5 of them takes
// minutes. So the linker routes Lua's calls of luaS_newlstr through this file (--wrap in machine.go).
//
// It is the only file that depends on the inside of Lua. The structs below describe the first fields
// of three of Lua's, which are the same in all releases of 5.1.
#include <string.h>

#include "machine.h"

_Static_assert(LUA_VERSION_NUM == 501, "the structs are those of Lua 5.1");

// Lua hashes all bytes of strings below this size.
#define LONG_STRING 32

// The collector has two whites, which take turns. An object with the one of the last cycle is garbage.
#define WHITES 3

struct string {
	struct string *next; // in its bucket
	unsigned char type, colour, keyword;
	unsigned hash;
	size_t size;
	char bytes[];
};

struct shared_state {
	struct string **buckets;
	uint32_t strings;
	int bucket_count; // a power of two
	lua_Alloc allocator;
	void *allocator_data;
	unsigned char white;
};

struct thread {
	void *next;
	unsigned char type, colour, status;
	void *top, *base;
	struct shared_state *shared;
};

struct string *__real_luaS_newlstr(struct thread *L, const char *bytes, size_t size);

// full_hash is Lua's function without its skipping, so pairs has the same order as in Redis.
static unsigned full_hash(const char *bytes, size_t size) {
	unsigned hash = (unsigned)size;
	while (size > 0) {
		hash ^= (hash << 5) + (hash >> 2) + (unsigned char)bytes[--size];
	}
	return hash;
}

static struct string **bucket(struct shared_state *g, unsigned hash) {
	return &g->buckets[hash & (unsigned)(g->bucket_count - 1)];
}

// rehash moves a new string from the bucket that Lua has chosen to that of its full hash.
static void rehash(struct shared_state *g, struct string *s, unsigned hash) {
	struct string **link = bucket(g, s->hash);
	while (*link != s) {
		link = &(*link)->next;
	}
	*link = s->next;
	s->hash = hash;
	s->next = *bucket(g, hash);
	*bucket(g, hash) = s;
}

struct string *__wrap_luaS_newlstr(struct thread *L, const char *bytes, size_t size) {
	if (size < LONG_STRING) {
		return __real_luaS_newlstr(L, bytes, size);
	}
	struct shared_state *g = L->shared;
	unsigned hash = full_hash(bytes, size);
	for (struct string *s = *bucket(g, hash); s; s = s->next) {
		if (s->hash == hash && s->size == size && memcmp(s->bytes, bytes, size) == 0) {
			if (s->colour & ~g->white & WHITES) { // garbage that isn't swept yet is in use again
				s->colour ^= WHITES;
			}
			return s;
		}
	}
	struct string *s = __real_luaS_newlstr(L, bytes, size); // finds none either, and makes one
	rehash(g, s, hash);
	return s;
}
