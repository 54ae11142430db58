// The libraries that Redis adds to Lua: cjson, cmsgpack, struct and bit.
//
// A run can be abandoned by longjmp at any point, and Lua's allocator counts its memory. So the
// libraries take all memory from Lua and keep no state of their own. They access tables without
// metamethods. The collector can run at each allocation, so every string that they point into stays
// on the Lua stack.
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>

// Each of these pushes a new table with a library's functions and constants.
void zk_open_json(lua_State *L);
void zk_open_msgpack(lua_State *L);
void zk_open_struct(lua_State *L);
void zk_open_bit(lua_State *L);

// ZK_MAX_NESTING bounds the recursion in C, whatever the options say.
#define ZK_MAX_NESTING 1000

// ZK_LEAF keeps a function's local variables out of the frames of its recursive callers.
#define ZK_LEAF __attribute__((noinline))

// zk_json_invalid says how cjson encodes NaN and the infinities.
enum zk_json_invalid { ZK_INVALID_REFUSED, ZK_INVALID_AS_TEXT, ZK_INVALID_AS_NULL };

// zk_json_options are the settings of cjson. They hold until the run ends.
struct zk_json_options {
	int sparse_ratio, sparse_safe;
	int encode_depth, decode_depth;
	int precision;
	enum zk_json_invalid encode_invalid;
	bool sparse_convert, decode_invalid;
	bool keep_buffer; // has no effect
};

extern const struct zk_json_options zk_json_defaults;

// zk_json_options returns the settings of the current run. The caller of zk_open_json defines it.
struct zk_json_options *zk_json_options(lua_State *L);

// zk_json_decode is cjson.decode.
int zk_json_decode(lua_State *L);

// zk_buffer collects bytes. When they outgrow the struct, they move to a userdata in a fixed slot
// of the Lua stack. Unlike luaL_Buffer, it lets its user push and pop above that slot. Adding to
// it needs one free slot. It is too large for a recursive frame, and must not be copied.
struct zk_buffer {
	lua_State *L;
	int slot;
	char *data;
	size_t length, capacity;
	char first[1024];
};

// zk_buffer_open makes an empty buffer and pushes its slot.
void zk_buffer_open(lua_State *L, struct zk_buffer *b);

// zk_buffer_grow makes room for n more bytes, or raises an error. The length stays below INT_MAX.
void zk_buffer_grow(struct zk_buffer *b, size_t n);

// zk_buffer_room returns room for n more bytes. The caller adds the bytes that it uses to length.
static inline char *zk_buffer_room(struct zk_buffer *b, size_t n) {
	if (n > b->capacity - b->length)
		zk_buffer_grow(b, n);
	return b->data + b->length;
}

static inline void zk_buffer_add(struct zk_buffer *b, const char *s, size_t n) {
	memcpy(zk_buffer_room(b, n), s, n);
	b->length += n;
}

static inline void zk_buffer_byte(struct zk_buffer *b, unsigned char c) {
	*zk_buffer_room(b, 1) = (char)c;
	b->length++;
}

// zk_buffer_push pushes the content as a string.
static inline void zk_buffer_push(struct zk_buffer *b) { lua_pushlstring(b->L, b->data, b->length); }

// zk_check_input returns a string argument. Its offsets, and counts of its parts, fit in an int.
static inline const char *zk_check_input(lua_State *L, int arg, size_t *length) {
	const char *s = luaL_checklstring(L, arg, length);
	luaL_argcheck(L, *length < INT_MAX, arg, "string too long");
	return s;
}

// zk_truncate converts a number to an integer. NaN and numbers out of range give INT64_MIN on every
// CPU, as a cast does on amd64.
static inline int64_t zk_truncate(double n) { return n >= -0x1p63 && n < 0x1p63 ? (int64_t)n : INT64_MIN; }

// zk_index returns the key at a stack index if it is an integer from 1 to INT_MAX, and otherwise 0.
static inline int zk_index(lua_State *L, int at) {
	double n = lua_type(L, at) == LUA_TNUMBER ? lua_tonumber(L, at) : 0;
	return n >= 1 && n <= INT_MAX && n == (int)n ? (int)n : 0;
}

// zk_signed reads the lowest size bytes of n as a two's complement number. size is at least 1.
static inline int64_t zk_signed(uint64_t n, size_t size) {
	uint64_t sign = UINT64_C(1) << (size < 8 ? 8 * size - 1 : 63);
	return (int64_t)(((n & (2 * sign - 1)) ^ sign) - sign);
}

// zk_float and zk_double convert between a number and its IEEE 754 bits.
union zk_float {
	float number;
	uint32_t bits;
};

union zk_double {
	double number;
	uint64_t bits;
};

static inline bool zk_is_digit(char c) { return c >= '0' && c <= '9'; }

// zk_set_text sets a field of the table at the top of the stack.
static inline void zk_set_text(lua_State *L, const char *name, const char *text) {
	lua_pushstring(L, text);
	lua_setfield(L, -2, name);
}
