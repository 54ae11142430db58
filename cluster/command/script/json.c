// The library cjson: its options and the encoder.

#include <math.h>
#include <stdio.h>

#include "libraries.h"

const struct zk_json_options zk_json_defaults = {
	.sparse_ratio = 2,
	.sparse_safe = 10,
	.encode_depth = 1000,
	.decode_depth = 1000,
	.precision = 14,
	.decode_invalid = true,
	.keep_buffer = true,
};

// options returns the settings for a function with so many arguments. Missing ones become nil.
static struct zk_json_options *options(lua_State *L, int arguments) {
	luaL_argcheck(L, lua_gettop(L) <= arguments, arguments + 1, "found too many arguments");
	lua_settop(L, arguments);
	return zk_json_options(L);
}

// number_option sets an option unless the argument is nil, and pushes the option's value.
static int number_option(lua_State *L, int arg, int *option, int low, int high) {
	if (!lua_isnil(L, arg)) {
		int64_t n = zk_truncate(luaL_checknumber(L, arg));
		if (n < low || n > high) // Redis always names the first argument
			luaL_argerror(L, 1, lua_pushfstring(L, "expected integer between %d and %d", low, high));
		*option = (int)n;
	}
	lua_pushinteger(L, *option);
	return 1;
}

// switch_option is number_option for an option that is on or off.
static int switch_option(lua_State *L, int arg, bool *option) {
	static const char *const names[] = {"off", "on", NULL};
	if (!lua_isnil(L, arg))
		*option = lua_isboolean(L, arg) ? lua_toboolean(L, arg) : luaL_checkoption(L, arg, NULL, names);
	lua_pushboolean(L, *option);
	return 1;
}

static int encode_sparse_array(lua_State *L) {
	struct zk_json_options *o = options(L, 3);
	switch_option(L, 1, &o->sparse_convert);
	number_option(L, 2, &o->sparse_ratio, 0, INT_MAX);
	number_option(L, 3, &o->sparse_safe, 0, INT_MAX);
	return 3;
}

static int encode_max_depth(lua_State *L) { return number_option(L, 1, &options(L, 1)->encode_depth, 1, INT_MAX); }
static int decode_max_depth(lua_State *L) { return number_option(L, 1, &options(L, 1)->decode_depth, 1, INT_MAX); }
static int encode_number_precision(lua_State *L) { return number_option(L, 1, &options(L, 1)->precision, 1, 14); }
static int encode_keep_buffer(lua_State *L) { return switch_option(L, 1, &options(L, 1)->keep_buffer); }
static int decode_invalid_numbers(lua_State *L) { return switch_option(L, 1, &options(L, 1)->decode_invalid); }

static int encode_invalid_numbers(lua_State *L) {
	static const char *const names[] = {"off", "on", "null", NULL}; // in the order of zk_json_invalid
	struct zk_json_options *o = options(L, 1);
	if (!lua_isnil(L, 1))
		o->encode_invalid = lua_isboolean(L, 1) ? lua_toboolean(L, 1) : luaL_checkoption(L, 1, NULL, names);
	if (o->encode_invalid == ZK_INVALID_AS_NULL)
		lua_pushliteral(L, "null");
	else
		lua_pushboolean(L, o->encode_invalid == ZK_INVALID_AS_TEXT);
	return 1;
}

// writer encodes a value. Its functions leave the Lua stack as they find it.
struct writer {
	lua_State *L;
	struct zk_json_options options;
	struct zk_buffer out;
};

static void write_value(struct writer *w, int depth);

static void refuse(struct writer *w, int at, const char *why) {
	luaL_error(w->L, "Cannot serialise %s: %s", luaL_typename(w->L, at), why);
}

static void write_word(struct writer *w, const char *word) { zk_buffer_add(&w->out, word, strlen(word)); }

// escapes has the character that follows the backslash for each byte that needs one.
static const char escapes[256] = {
	[0 ... 7] = 'u', ['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\v'] = 'u', ['\f'] = 'f', ['\r'] = 'r',
	[14 ... 31] = 'u', ['"'] = '"', ['/'] = '/', ['\\'] = '\\', [127] = 'u',
};

ZK_LEAF static void write_string(struct writer *w, int at) {
	static const char hex[] = "0123456789abcdef";
	size_t length;
	const char *s = lua_tolstring(w->L, at, &length), *end = s + length;
	zk_buffer_byte(&w->out, '"');
	while (s < end) {
		const char *plain = s;
		while (!escapes[(unsigned char)*s]) // Lua ends each string with a zero byte
			s++;
		zk_buffer_add(&w->out, plain, (size_t)(s - plain));
		if (s == end)
			break;
		unsigned char c = (unsigned char)*s++;
		const char escape[] = {'\\', escapes[c], '0', '0', hex[c >> 4], hex[c & 15]};
		memcpy(zk_buffer_room(&w->out, sizeof escape), escape, sizeof escape);
		w->out.length += escapes[c] == 'u' ? sizeof escape : 2;
	}
	zk_buffer_byte(&w->out, '"');
}

// write_integer writes a number if "%g" would give only its digits. It is faster than snprintf.
static bool write_integer(struct writer *w, double n) {
	double size = fabs(n);
	if (!(size < 1e14) || size != (double)(int64_t)size)
		return false;
	char text[16], *end = text + sizeof text, *start = end;
	uint64_t rest = (uint64_t)size;
	do {
		*--start = (char)('0' + rest % 10);
		rest /= 10;
	} while (rest > 0);
	if (end - start > w->options.precision)
		return false;
	if (signbit(n))
		*--start = '-';
	zk_buffer_add(&w->out, start, (size_t)(end - start));
	return true;
}

ZK_LEAF static void write_number(struct writer *w, int at) {
	enum { longest = 32 }; // 14 digits, two signs, the point and the exponent need 21 bytes
	double n = lua_tonumber(w->L, at);
	if (!isfinite(n) && w->options.encode_invalid == ZK_INVALID_REFUSED)
		refuse(w, at, "must not be NaN or Inf");
	else if (!isfinite(n) && w->options.encode_invalid == ZK_INVALID_AS_NULL)
		write_word(w, "null");
	else if (isnan(n))
		write_word(w, "nan");
	else if (!write_integer(w, n)) {
		char *room = zk_buffer_room(&w->out, longest);
		w->out.length += (size_t)snprintf(room, longest, "%.*g", w->options.precision, n);
	}
}

// array_length returns the highest index of the table at the top, or 0 if it becomes an object.
ZK_LEAF static int array_length(struct writer *w) {
	int highest = 0;
	int64_t items = 0;
	for (lua_pushnil(w->L); lua_next(w->L, -2); lua_pop(w->L, 1)) {
		int index = zk_index(w->L, -2);
		if (index == 0) {
			lua_pop(w->L, 2);
			return 0;
		}
		if (index > highest)
			highest = index;
		items++;
	}
	const struct zk_json_options *o = &w->options;
	if (o->sparse_ratio == 0 || highest <= items * o->sparse_ratio || highest <= o->sparse_safe)
		return highest;
	if (!o->sparse_convert)
		refuse(w, -1, "excessively sparse array");
	return 0;
}

static void write_array(struct writer *w, int length, int depth) {
	for (int i = 0; i < length; i++) {
		zk_buffer_byte(&w->out, i == 0 ? '[' : ',');
		lua_rawgeti(w->L, -1, i + 1);
		write_value(w, depth);
		lua_pop(w->L, 1);
	}
	zk_buffer_byte(&w->out, ']');
}

static void write_object(struct writer *w, int depth) {
	bool comma = false;
	zk_buffer_byte(&w->out, '{');
	for (lua_pushnil(w->L); lua_next(w->L, -2); lua_pop(w->L, 1)) {
		if (comma)
			zk_buffer_byte(&w->out, ',');
		comma = true;
		switch (lua_type(w->L, -2)) {
		case LUA_TSTRING:
			write_string(w, -2);
			break;
		case LUA_TNUMBER:
			zk_buffer_byte(&w->out, '"');
			write_number(w, -2);
			zk_buffer_byte(&w->out, '"');
			break;
		default:
			refuse(w, -2, "table key must be a number or string");
		}
		zk_buffer_byte(&w->out, ':');
		write_value(w, depth);
	}
	zk_buffer_byte(&w->out, '}');
}

static void write_table(struct writer *w, int depth) {
	// The three slots are for a key, a value and the growing buffer.
	if (depth > w->options.encode_depth || depth > ZK_MAX_NESTING || !lua_checkstack(w->L, 3))
		luaL_error(w->L, "Cannot serialise, excessive nesting (%d)", depth);
	int length = array_length(w);
	if (length > 0)
		write_array(w, length, depth);
	else
		write_object(w, depth);
}

// write_value writes the value at the top. depth is the number of tables around it.
static void write_value(struct writer *w, int depth) {
	int type = lua_type(w->L, -1);
	if (type == LUA_TSTRING)
		write_string(w, -1);
	else if (type == LUA_TNUMBER)
		write_number(w, -1);
	else if (type == LUA_TTABLE)
		write_table(w, depth + 1);
	else if (type == LUA_TBOOLEAN)
		write_word(w, lua_toboolean(w->L, -1) ? "true" : "false");
	else if (type == LUA_TNIL || (type == LUA_TLIGHTUSERDATA && !lua_touserdata(w->L, -1)))
		write_word(w, "null");
	else
		refuse(w, -1, "type not supported");
}

static int encode(lua_State *L) {
	luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
	struct writer w;
	w.L = L;
	w.options = *zk_json_options(L);
	zk_buffer_open(L, &w.out);
	lua_pushvalue(L, 1);
	write_value(&w, 0);
	zk_buffer_push(&w.out);
	return 1;
}

// new_library is cjson.new. The new table shares the options of the run.
static int new_library(lua_State *L) {
	zk_open_json(L);
	return 1;
}

void zk_open_json(lua_State *L) {
	static const luaL_Reg functions[] = {
		{"encode", encode},
		{"decode", zk_json_decode},
		{"encode_sparse_array", encode_sparse_array},
		{"encode_max_depth", encode_max_depth},
		{"decode_max_depth", decode_max_depth},
		{"encode_number_precision", encode_number_precision},
		{"encode_keep_buffer", encode_keep_buffer},
		{"encode_invalid_numbers", encode_invalid_numbers},
		{"decode_invalid_numbers", decode_invalid_numbers},
		{"new", new_library},
		{NULL, NULL},
	};
	lua_newtable(L);
	luaL_register(L, NULL, functions);
	lua_pushlightuserdata(L, NULL);
	lua_setfield(L, -2, "null");
	zk_set_text(L, "_NAME", "cjson");
	zk_set_text(L, "_VERSION", "2.1.0");
}
