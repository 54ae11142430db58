// The library struct. Sizes, alignment and the default byte order are those of amd64 on every CPU.

#include "libraries.h"

#define DEFAULT_ALIGNMENT 8
#define MAX_INTEGER_SIZE 32

// layout reads a format, option by option.
struct layout {
	lua_State *L;
	const char *format; // the unread part
	bool big_endian;
	size_t alignment;
};

// option is one part of a format, with the padding before its value.
struct option {
	char kind;
	size_t size, padding;
};

static struct layout open_layout(lua_State *L) {
	size_t length;
	return (struct layout){.L = L, .format = zk_check_input(L, 1, &length), .alignment = 1};
}

// read_size reads the number after an option. It is at most INT_MAX.
static size_t read_size(struct layout *l, size_t missing) {
	if (!zk_is_digit(*l->format))
		return missing;
	uint64_t n = 0;
	while (zk_is_digit(*l->format)) {
		n = n * 10 + (uint64_t)(*l->format++ - '0');
		if (n > INT_MAX)
			luaL_error(l->L, "integral size overflow");
	}
	return (size_t)n;
}

// next_option reads the option for a value at an offset. It returns false at the end.
static bool next_option(struct layout *l, uint64_t offset, struct option *o) {
	if (*l->format == 0)
		return false;
	*o = (struct option){.kind = *l->format++};
	switch (o->kind) {
	case 'b': case 'B': case 'x':
		o->size = 1;
		break;
	case 'h': case 'H':
		o->size = 2;
		break;
	case 'f':
		o->size = 4;
		break;
	case 'l': case 'L': case 'T': case 'd':
		o->size = 8;
		break;
	case 'c':
		o->size = read_size(l, 1);
		break;
	case 'i': case 'I':
		o->size = read_size(l, 4);
		if (o->size > MAX_INTEGER_SIZE)
			luaL_error(l->L, "integral size %d is larger than limit of %d", (int)o->size, MAX_INTEGER_SIZE);
		break;
	case '<': case '>':
		l->big_endian = o->kind == '>';
		break;
	case '!':
		l->alignment = read_size(l, DEFAULT_ALIGNMENT);
		if (__builtin_popcountll(l->alignment) != 1)
			luaL_error(l->L, "alignment %d is not a power of 2", (int)l->alignment);
		break;
	case 's': case ' ':
		break;
	default:
		luaL_argerror(l->L, 1, lua_pushfstring(l->L, "invalid format option '%c'", o->kind));
	}
	if (o->size > 0 && o->kind != 'c') {
		size_t unit = o->size < l->alignment ? o->size : l->alignment;
		o->padding = (unit - (offset & (unit - 1))) & (unit - 1);
	}
	return true;
}

// has_value reports whether an option stands for an argument of pack and a result of unpack.
static bool has_value(const struct option *o) { return !strchr("x <>!", o->kind); }

static void write_zeros(struct zk_buffer *out, size_t n) {
	memset(zk_buffer_room(out, n), 0, n);
	out->length += n;
}

// number_bits returns the bits that stand for a number. An integer out of range gets those that a
// cast gives on amd64.
static uint64_t number_bits(char kind, double n) {
	if (kind == 'f')
		return (union zk_float){.number = (float)n}.bits;
	if (kind == 'd')
		return (union zk_double){.number = n}.bits;
	if (n >= 0x1p63)
		return n < 0x1p64 ? (uint64_t)n : 0;
	return (uint64_t)zk_truncate(n);
}

static void write_number(struct zk_buffer *out, const struct layout *l, const struct option *o, int arg) {
	uint64_t bits = number_bits(o->kind, luaL_checknumber(l->L, arg));
	char *room = zk_buffer_room(out, o->size);
	for (size_t i = 0; i < o->size; i++, bits >>= 8)
		room[l->big_endian ? o->size - 1 - i : i] = (char)bits;
	out->length += o->size;
}

static void write_string(struct zk_buffer *out, const struct option *o, int arg) {
	size_t length;
	const char *s = luaL_checklstring(out->L, arg, &length);
	luaL_argcheck(out->L, length >= o->size, arg + 1, "string too short"); // Redis names the next argument
	zk_buffer_add(out, s, o->size > 0 ? o->size : length);
	if (o->kind == 's')
		zk_buffer_byte(out, 0);
}

static int pack(lua_State *L) {
	struct layout l = open_layout(L);
	struct option o;
	struct zk_buffer out;
	lua_pushnil(L); // keeps the buffer's slot from being taken for an argument
	zk_buffer_open(L, &out);
	for (int arg = 2; next_option(&l, out.length, &o);) {
		write_zeros(&out, o.padding);
		if (!has_value(&o))
			write_zeros(&out, o.size);
		else if (o.kind == 'c' || o.kind == 's')
			write_string(&out, &o, arg++);
		else
			write_number(&out, &l, &o, arg++);
	}
	zk_buffer_push(&out);
	return 1;
}

// read_number reads a number. Of an integer with more than 8 bytes, only the lowest 8 count.
static double read_number(const struct layout *l, const struct option *o, const char *bytes) {
	uint64_t bits = 0;
	for (size_t i = 0; i < o->size; i++)
		bits = bits << 8 | (unsigned char)bytes[l->big_endian ? i : o->size - 1 - i];
	switch (o->kind) {
	case 'f':
		return (union zk_float){.bits = (uint32_t)bits}.number;
	case 'd':
		return (union zk_double){.bits = bits}.number;
	case 'b': case 'h': case 'l': case 'i':
		return o->size > 0 ? (double)zk_signed(bits, o->size) : 0;
	}
	return (double)bits;
}

// pop_size takes the size for "c0" from the last result. The results follow the two arguments.
static size_t pop_size(lua_State *L) {
	if (lua_gettop(L) == 2 || !lua_isnumber(L, -1))
		luaL_error(L, "format 'c0' needs a previous size");
	int64_t size = zk_truncate(lua_tonumber(L, -1));
	luaL_argcheck(L, size >= 0 && size <= INT_MAX, 2, "data string too short");
	lua_pop(L, 1);
	return (size_t)size;
}

static int unpack(lua_State *L) {
	struct layout l = open_layout(L);
	struct option o;
	size_t length;
	const char *data = zk_check_input(L, 2, &length);
	int64_t start = zk_truncate(luaL_optnumber(L, 3, 1));
	luaL_argcheck(L, start >= 1, 3, "offset must be 1 or greater");
	uint64_t at = (uint64_t)start - 1;
	lua_settop(L, 2);
	for (; next_option(&l, at, &o); at += o.size) {
		at += o.padding;
		luaL_argcheck(L, at <= length, 2, "data string too short");
		if (o.kind == 'c' && o.size == 0)
			o.size = pop_size(L);
		luaL_argcheck(L, o.size <= length - at, 2, "data string too short");
		if (!has_value(&o))
			continue;
		luaL_checkstack(L, 2, "too many results"); // this value and the final position
		if (o.kind == 's') {
			o.size = strlen(data + at) + 1; // Lua ends each string with a zero byte
			if (o.size > length - at)
				luaL_error(L, "unfinished string in data");
			lua_pushlstring(L, data + at, o.size - 1);
		} else if (o.kind == 'c') {
			lua_pushlstring(L, data + at, o.size);
		} else {
			lua_pushnumber(L, read_number(&l, &o, data + at));
		}
	}
	lua_pushnumber(L, (double)(at + 1));
	return lua_gettop(L) - 2;
}

static int size(lua_State *L) {
	struct layout l = open_layout(L);
	struct option o;
	uint64_t total = 0; // can't overflow: fewer than 2^31 options add less than 2^31 each
	for (; next_option(&l, total, &o); total += o.padding + o.size) {
		luaL_argcheck(L, o.kind != 's', 1, "option 's' has no fixed size");
		luaL_argcheck(L, o.kind != 'c' || o.size > 0, 1, "option 'c0' has no fixed size");
	}
	lua_pushnumber(L, (double)total);
	return 1;
}

void zk_open_struct(lua_State *L) {
	static const luaL_Reg functions[] = {{"pack", pack}, {"unpack", unpack}, {"size", size}, {NULL, NULL}};
	lua_newtable(L);
	luaL_register(L, NULL, functions);
}
