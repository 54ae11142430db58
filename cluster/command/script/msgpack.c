// The library cmsgpack. The format is MessagePack (https://msgpack.org), without its binary and
// extension types.

#include "libraries.h"

// The first bytes of values. A code for the next larger size is higher by one.
enum {
	SMALL_MAP = 0x80, SMALL_ARRAY = 0x90, SMALL_STRING = 0xa0, SMALL_NEGATIVE = 0xe0,
	NIL = 0xc0, FALSE_VALUE = 0xc2, TRUE_VALUE = 0xc3, FLOAT = 0xca, DOUBLE = 0xcb,
	UINT8 = 0xcc, INT8 = 0xd0, STRING8 = 0xd9, STRING16 = 0xda, ARRAY16 = 0xdc, MAP16 = 0xde,
};

// MAX_PACK_DEPTH is the depth below which tables are encoded as nil.
#define MAX_PACK_DEPTH 16

// write_code writes a code and the lowest size bytes of n, the highest of them first.
static void write_code(struct zk_buffer *out, int code, uint64_t n, size_t size) {
	char *room = zk_buffer_room(out, 1 + size);
	room[0] = (char)code;
	for (size_t i = size; i > 0; i--, n >>= 8)
		room[i] = (char)n;
	out->length += 1 + size;
}

// write_length writes the head of a string or table. Lengths below small are in the first byte.
static void write_length(struct zk_buffer *out, size_t n, size_t small, int small_code, int code16) {
	if (n < small)
		zk_buffer_byte(out, small_code | n);
	else if (n <= UINT16_MAX)
		write_code(out, code16, n, 2);
	else
		write_code(out, code16 + 1, n, 4);
}

static void write_integer(struct zk_buffer *out, int64_t n) {
	int code = n < 0 ? INT8 : UINT8;
	if (n >= -32 && n <= INT8_MAX)
		zk_buffer_byte(out, (unsigned char)n);
	else if (n >= INT8_MIN && n <= UINT8_MAX)
		write_code(out, code, n, 1);
	else if (n >= INT16_MIN && n <= UINT16_MAX)
		write_code(out, code + 1, n, 2);
	else if (n >= INT32_MIN && n <= UINT32_MAX)
		write_code(out, code + 2, n, 4);
	else
		write_code(out, code + 3, n, 8);
}

static void write_number(struct zk_buffer *out, double n) {
	if ((double)zk_truncate(n) == n)
		write_integer(out, zk_truncate(n));
	else if ((float)n == n)
		write_code(out, FLOAT, (union zk_float){.number = (float)n}.bits, 4);
	else
		write_code(out, DOUBLE, (union zk_double){.number = n}.bits, 8);
}

static void write_string(struct zk_buffer *out, int at) {
	size_t length;
	const char *s = lua_tolstring(out->L, at, &length);
	if (length >= 32 && length <= UINT8_MAX)
		write_code(out, STRING8, length, 1);
	else
		write_length(out, length, 32, SMALL_STRING, STRING16);
	zk_buffer_add(out, s, length);
}

static void write_value(struct zk_buffer *out, int at, int depth);

// write_table writes an array if the keys are 1 to n, and otherwise a map.
static void write_table(struct zk_buffer *out, int at, int depth) {
	lua_State *L = out->L;
	luaL_checkstack(L, 3, "too many arguments"); // a key, a value and the growing buffer
	int top = lua_gettop(L), size = 0, highest = 0;
	bool array = true;
	for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
		int index = zk_index(L, -2);
		array = array && index > 0;
		if (index > highest)
			highest = index;
		size++;
	}
	if (array && highest == size) {
		write_length(out, size, 16, SMALL_ARRAY, ARRAY16);
		for (int i = 0; i < size; i++) {
			lua_rawgeti(L, at, i + 1);
			write_value(out, top + 1, depth);
			lua_pop(L, 1);
		}
		return;
	}
	write_length(out, size, 16, SMALL_MAP, MAP16);
	for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
		write_value(out, top + 1, depth);
		write_value(out, top + 2, depth);
	}
}

// write_value writes the value at a positive stack index. depth is the number of tables around it.
static void write_value(struct zk_buffer *out, int at, int depth) {
	int type = lua_type(out->L, at);
	if (type == LUA_TSTRING)
		write_string(out, at);
	else if (type == LUA_TNUMBER)
		write_number(out, lua_tonumber(out->L, at));
	else if (type == LUA_TBOOLEAN)
		zk_buffer_byte(out, lua_toboolean(out->L, at) ? TRUE_VALUE : FALSE_VALUE);
	else if (type == LUA_TTABLE && depth < MAX_PACK_DEPTH)
		write_table(out, at, depth + 1);
	else
		zk_buffer_byte(out, NIL);
}

static int pack(lua_State *L) {
	int count = lua_gettop(L);
	luaL_argcheck(L, count > 0, 0, "MessagePack pack needs input.");
	struct zk_buffer out;
	zk_buffer_open(L, &out);
	for (int i = 1; i <= count; i++)
		write_value(&out, i, 0);
	zk_buffer_push(&out);
	return 1;
}

struct reader {
	lua_State *L;
	const char *at;
	size_t left;
};

// take returns the next n bytes.
static const char *take(struct reader *r, size_t n) {
	if (n > r->left)
		luaL_error(r->L, "Missing bytes in input.");
	r->at += n;
	r->left -= n;
	return r->at - n;
}

// read_unsigned reads a number of 1, 2, 4 or 8 bytes.
static uint64_t read_unsigned(struct reader *r, size_t size) {
	const char *bytes = take(r, size);
	uint64_t n = 0;
	for (size_t i = 0; i < size; i++)
		n = n << 8 | (unsigned char)bytes[i];
	return n;
}

static void read_string(struct reader *r, size_t length) { lua_pushlstring(r->L, take(r, length), length); }

// read_scalar pushes a value that is no table.
ZK_LEAF static void read_scalar(struct reader *r, int code) {
	switch (code) {
	case 0 ... INT8_MAX:
	case SMALL_NEGATIVE ... UINT8_MAX:
		lua_pushnumber(r->L, (double)zk_signed(code, 1));
		break;
	case SMALL_STRING ... SMALL_STRING + 31:
		read_string(r, code - SMALL_STRING);
		break;
	case STRING8 ... STRING8 + 2:
		read_string(r, read_unsigned(r, 1 << (code - STRING8)));
		break;
	case NIL:
		lua_pushnil(r->L);
		break;
	case FALSE_VALUE:
	case TRUE_VALUE:
		lua_pushboolean(r->L, code == TRUE_VALUE);
		break;
	case FLOAT:
		lua_pushnumber(r->L, (union zk_float){.bits = (uint32_t)read_unsigned(r, 4)}.number);
		break;
	case DOUBLE:
		lua_pushnumber(r->L, (union zk_double){.bits = read_unsigned(r, 8)}.number);
		break;
	case UINT8 ... UINT8 + 3: // Redis reads all 8-byte integers as signed
		lua_pushnumber(r->L, (double)zk_signed(read_unsigned(r, 1 << (code - UINT8)), 8));
		break;
	case INT8 ... INT8 + 3: {
		size_t size = 1 << (code - INT8);
		lua_pushnumber(r->L, (double)zk_signed(read_unsigned(r, size), size));
		break;
	}
	default:
		luaL_error(r->L, "Bad data format in input.");
	}
}

static void too_many(lua_State *L) {
	luaL_error(L, "too many return values at once; use unpack_one or unpack_limit instead.");
}

static void read_value(struct reader *r, int depth);

// read_table pushes a map or an array. The input may lie about the size, so the table grows only
// with the items that are there.
static void read_table(struct reader *r, bool map, size_t size, int depth) {
	if (depth > ZK_MAX_NESTING)
		too_many(r->L);
	lua_newtable(r->L);
	for (size_t i = 0; i < size; i++) {
		read_value(r, depth);
		if (map) {
			read_value(r, depth);
			lua_rawset(r->L, -3);
		} else {
			lua_rawseti(r->L, -2, (int)i + 1);
		}
	}
}

// read_value pushes the next value. depth is the number of tables around it.
static void read_value(struct reader *r, int depth) {
	if (!lua_checkstack(r->L, 1))
		too_many(r->L);
	int code = (unsigned char)*take(r, 1);
	if (code >= SMALL_MAP && code < SMALL_STRING)
		read_table(r, code < SMALL_ARRAY, code & 15, depth + 1);
	else if (code >= ARRAY16 && code <= MAP16 + 1)
		read_table(r, code >= MAP16, read_unsigned(r, code & 1 ? 4 : 2), depth + 1);
	else
		read_scalar(r, code);
}

// unpack_values returns all values if limit and offset are 0. Otherwise it returns the offset of
// the rest, or -1 if there is no rest, and then up to limit values.
static int unpack_values(lua_State *L, int64_t limit, int64_t offset) {
	size_t length;
	const char *input = zk_check_input(L, 1, &length);
	if (offset < 0 || limit < 0) // Redis calls the length a limit here
		luaL_error(L, "Invalid request to unpack with offset of %f and limit of %d.", (double)offset, (int)length);
	if ((uint64_t)offset > length)
		luaL_error(L, "Start offset %f greater than input length %d.", (double)offset, (int)length);
	struct reader r = {L, input + offset, length - (size_t)offset};
	bool all = limit == 0 && offset == 0;
	int count = 0;
	lua_settop(L, all ? 1 : 2); // the second slot is for the offset
	for (; r.left > 0 && (all || count < limit); count++)
		read_value(&r, 0);
	if (all)
		return count;
	if (!lua_checkstack(L, 1))
		too_many(L);
	lua_pushinteger(L, r.left > 0 ? r.at - input : -1);
	lua_replace(L, 2);
	return 1 + count;
}

static int unpack(lua_State *L) { return unpack_values(L, 0, 0); }
static int unpack_one(lua_State *L) { return unpack_values(L, 1, zk_truncate(luaL_optnumber(L, 2, 0))); }

static int unpack_limit(lua_State *L) {
	int64_t limit = zk_truncate(luaL_checknumber(L, 2));
	return unpack_values(L, limit, zk_truncate(luaL_optnumber(L, 3, 0)));
}

void zk_open_msgpack(lua_State *L) {
	static const luaL_Reg functions[] = {
		{"pack", pack}, {"unpack", unpack}, {"unpack_one", unpack_one}, {"unpack_limit", unpack_limit}, {NULL, NULL},
	};
	lua_newtable(L);
	luaL_register(L, NULL, functions);
	// Scripts see the same constants as in Redis. They describe Redis's library, not this file.
	zk_set_text(L, "_NAME", "cmsgpack");
	zk_set_text(L, "_VERSION", "lua-cmsgpack 0.4.0");
	zk_set_text(L, "_COPYRIGHT", "Copyright (C) 2012, Salvatore Sanfilippo");
	zk_set_text(L, "_DESCRIPTION", "MessagePack C implementation for Lua");
}
