// A growing buffer in Lua's memory.

#include "libraries.h"

void zk_buffer_open(lua_State *L, struct zk_buffer *b) {
	lua_pushnil(L);
	b->L = L;
	b->slot = lua_gettop(L);
	b->data = b->first;
	b->length = 0;
	b->capacity = sizeof b->first;
}

void zk_buffer_grow(struct zk_buffer *b, size_t n) {
	const size_t most = INT_MAX - 1;
	if (n > most - b->length)
		luaL_error(b->L, "resulting string too large");
	// The extra bytes keep a short piece after a very long one from doubling the buffer.
	size_t capacity = b->length + n + sizeof b->first;
	if (capacity < 2 * b->capacity)
		capacity = 2 * b->capacity;
	if (capacity > most)
		capacity = most;
	b->data = memcpy(lua_newuserdata(b->L, capacity), b->data, b->length);
	b->capacity = capacity;
	lua_replace(b->L, b->slot);
}
