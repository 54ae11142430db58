// The library bit: operations on 32 bits, with signed results.

#include "libraries.h"

// bits returns an argument as 32 bits. It rounds by adding a number so large that the lowest bits
// of the sum are the integer's.
static uint32_t bits(lua_State *L, int arg) {
	return (uint32_t)(union zk_double){.number = luaL_checknumber(L, arg) + (0x1p52 + 0x1p51)}.bits;
}

static int result(lua_State *L, uint32_t b) {
	lua_pushnumber(L, (int32_t)b);
	return 1;
}

static int tobit(lua_State *L) { return result(L, bits(L, 1)); }
static int bnot(lua_State *L) { return result(L, ~bits(L, 1)); }
static int bswap(lua_State *L) { return result(L, __builtin_bswap32(bits(L, 1))); }

// combine joins all arguments with the operator '&', '|' or '^'.
static inline int combine(lua_State *L, char operator) {
	uint32_t b = bits(L, 1);
	for (int i = lua_gettop(L); i > 1; i--) {
		uint32_t other = bits(L, i);
		b = operator == '&' ? b & other : operator == '|' ? b | other : b ^ other;
	}
	return result(L, b);
}

static int band(lua_State *L) { return combine(L, '&'); }
static int bor(lua_State *L) { return combine(L, '|'); }
static int bxor(lua_State *L) { return combine(L, '^'); }

enum direction { LEFT, RIGHT };
enum filling { ZEROS, SIGN, ROTATED };

// shift moves the first argument by up to 31 bits. filling says which bits move in.
static inline int shift(lua_State *L, enum direction direction, enum filling filling) {
	uint64_t b = bits(L, 1);
	uint32_t n = bits(L, 2) & 31;
	uint64_t fill = filling == ROTATED ? b : filling == SIGN && b > INT32_MAX ? UINT32_MAX : 0;
	return result(L, (uint32_t)(direction == LEFT ? (b << 32 | fill) >> (32 - n) : (fill << 32 | b) >> n));
}

static int lshift(lua_State *L) { return shift(L, LEFT, ZEROS); }
static int rshift(lua_State *L) { return shift(L, RIGHT, ZEROS); }
static int arshift(lua_State *L) { return shift(L, RIGHT, SIGN); }
static int rol(lua_State *L) { return shift(L, LEFT, ROTATED); }
static int ror(lua_State *L) { return shift(L, RIGHT, ROTATED); }

// tohex returns the lowest digits, at most 8. A negative count asks for upper case.
static int tohex(lua_State *L) {
	uint32_t b = bits(L, 1);
	int64_t count = lua_gettop(L) > 1 ? (int32_t)bits(L, 2) : 8; // 64 bits, so INT32_MIN can be negated
	const char *digits = count < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
	if (count < 0)
		count = -count;
	if (count > 8)
		count = 8;
	char text[8];
	for (int i = 7; i >= 0; i--, b >>= 4)
		text[i] = digits[b & 15];
	lua_pushlstring(L, text + 8 - count, (size_t)count);
	return 1;
}

void zk_open_bit(lua_State *L) {
	static const luaL_Reg functions[] = {
		{"tobit", tobit}, {"bnot", bnot}, {"bswap", bswap}, {"band", band}, {"bor", bor}, {"bxor", bxor},
		{"lshift", lshift}, {"rshift", rshift}, {"arshift", arshift}, {"rol", rol}, {"ror", ror},
		{"tohex", tohex}, {NULL, NULL},
	};
	lua_newtable(L);
	luaL_register(L, NULL, functions);
}
