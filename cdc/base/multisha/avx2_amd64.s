//go:build !purego

// One block of SHA-256 in each of 8 lanes. The names are those of FIPS 180-4, 6.2.2.
//
//	Y0-Y7    the working variables a to h
//	Y8-Y14   temporaries
//	Y15      byteSwap
//	DI       the state; the kernel uses the first half of each row
//	SI, DX   the base and the lanes' offsets
//	BX       W[t] of the next round, in the schedule of 64 vectors on the stack
//	R8       K[t] of the next round
//	CX       the number of rounds left

#define W(t) ((t)*32)(BX)

// GATHER loads words t to t+3 of the lanes l and l+4 into the halves of y. x is y's first half.
#define GATHER(t, l, x, y) \
	MOVL        (4*l)(DX), AX;              \
	VMOVDQU     (4*t)(SI)(AX*1), x;         \
	MOVL        (4*l+16)(DX), AX;           \
	VINSERTI128 $1, (4*t)(SI)(AX*1), y, y;  \
	VPSHUFB     Y15, y, y

// LOAD sets W[t] to W[t+3] from the blocks. It transposes the 4 by 4 words in each half.
#define LOAD(t) \
	GATHER(t, 0, X8, Y8);       \
	GATHER(t, 1, X9, Y9);       \
	GATHER(t, 2, X10, Y10);     \
	GATHER(t, 3, X11, Y11);     \
	VPUNPCKLDQ  Y9, Y8, Y12;    \
	VPUNPCKHDQ  Y9, Y8, Y13;    \
	VPUNPCKLDQ  Y11, Y10, Y8;   \
	VPUNPCKHDQ  Y11, Y10, Y9;   \
	VPUNPCKLQDQ Y8, Y12, Y10;   \
	VPUNPCKHQDQ Y8, Y12, Y11;   \
	VPUNPCKLQDQ Y9, Y13, Y12;   \
	VPUNPCKHQDQ Y9, Y13, Y13;   \
	VMOVDQA     Y10, W(t);      \
	VMOVDQA     Y11, W(t+1);    \
	VMOVDQA     Y12, W(t+2);    \
	VMOVDQA     Y13, W(t+3)

// XOR_ROTATED xors x rotated by r into Y8. AVX2 can't rotate, so it shifts both ways.
#define XOR_ROTATED(x, r) \
	VPSRLD $r, x, Y9;        \
	VPSLLD $(32-r), x, Y10;  \
	VPXOR  Y10, Y9, Y9;      \
	VPXOR  Y9, Y8, Y8

// ADD_BIG_SIGMA adds x rotated by r1, xor by r2, xor by r3, to sum.
#define ADD_BIG_SIGMA(x, r1, r2, r3, sum) \
	VPSRLD $r1, x, Y8;       \
	VPSLLD $(32-r1), x, Y9;  \
	VPXOR  Y9, Y8, Y8;       \
	XOR_ROTATED(x, r2);      \
	XOR_ROTATED(x, r3);      \
	VPADDD Y8, sum, sum

// ADD_SMALL_SIGMA adds W[t] rotated by r1, xor rotated by r2, xor shifted by s, to sum.
#define ADD_SMALL_SIGMA(t, r1, r2, s, sum) \
	VMOVDQA W(t), Y11;     \
	VPSRLD  $s, Y11, Y8;   \
	XOR_ROTATED(Y11, r1);  \
	XOR_ROTATED(Y11, r2);  \
	VPADDD  Y8, sum, sum

// EXTEND computes W[t+16].
#define EXTEND(t) \
	VMOVDQA W(t), Y12;                       \
	VPADDD  W(t+9), Y12, Y12;                \
	ADD_SMALL_SIGMA(t+1, 7, 18, 3, Y12);     \
	ADD_SMALL_SIGMA(t+14, 17, 19, 10, Y12);  \
	VMOVDQA Y12, W(t+16)

// ROUND leaves the new e in d, and the new a in h. The next round names the registers accordingly.
// Ch is (f^g)&e ^ g, and Maj is (a^b)&(b^c) ^ b.
#define ROUND(t, a, b, c, d, e, f, g, h) \
	VPBROADCASTD (4*t)(R8), Y11;     \
	VPADDD       W(t), Y11, Y11;     \
	VPADDD       Y11, h, h;          \
	VPXOR        g, f, Y11;          \
	VPAND        e, Y11, Y11;        \
	VPXOR        g, Y11, Y11;        \
	VPADDD       Y11, h, h;          \
	ADD_BIG_SIGMA(e, 6, 11, 25, h);  \
	VPADDD       h, d, d;            \
	VPXOR        b, a, Y11;          \
	VPXOR        c, b, Y12;          \
	VPAND        Y12, Y11, Y11;      \
	VPXOR        b, Y11, Y11;        \
	VPADDD       Y11, h, h;          \
	ADD_BIG_SIGMA(a, 2, 13, 22, h)

#define ADD_TO_STATE(i, y) \
	VPADDD  (64*i)(DI), y, y;  \
	VMOVDQU y, (64*i)(DI)

// func compressAVX2(state *laneState, base *byte, offsets *[maxLanes]uint32)
TEXT ·compressAVX2(SB), 0, $2080-24
	MOVQ state+0(FP), DI
	MOVQ base+8(FP), SI
	MOVQ offsets+16(FP), DX
	LEAQ 31(SP), BX
	ANDQ $-32, BX
	LEAQ ·roundConstants(SB), R8
	MOVQ $64, CX

	VBROADCASTI128 ·byteSwap(SB), Y15
	LOAD(0)
	LOAD(4)
	LOAD(8)
	LOAD(12)

	VMOVDQU (64*0)(DI), Y0
	VMOVDQU (64*1)(DI), Y1
	VMOVDQU (64*2)(DI), Y2
	VMOVDQU (64*3)(DI), Y3
	VMOVDQU (64*4)(DI), Y4
	VMOVDQU (64*5)(DI), Y5
	VMOVDQU (64*6)(DI), Y6
	VMOVDQU (64*7)(DI), Y7

extend:
	EXTEND(0)
	EXTEND(1)
	EXTEND(2)
	EXTEND(3)
	EXTEND(4)
	EXTEND(5)
	EXTEND(6)
	EXTEND(7)

rounds:
	ROUND(0, Y0, Y1, Y2, Y3, Y4, Y5, Y6, Y7)
	ROUND(1, Y7, Y0, Y1, Y2, Y3, Y4, Y5, Y6)
	ROUND(2, Y6, Y7, Y0, Y1, Y2, Y3, Y4, Y5)
	ROUND(3, Y5, Y6, Y7, Y0, Y1, Y2, Y3, Y4)
	ROUND(4, Y4, Y5, Y6, Y7, Y0, Y1, Y2, Y3)
	ROUND(5, Y3, Y4, Y5, Y6, Y7, Y0, Y1, Y2)
	ROUND(6, Y2, Y3, Y4, Y5, Y6, Y7, Y0, Y1)
	ROUND(7, Y1, Y2, Y3, Y4, Y5, Y6, Y7, Y0)
	ADDQ $(8*32), BX
	ADDQ $(8*4), R8
	SUBQ $8, CX

	// The schedule is 16 words ahead, so the last 16 rounds don't extend it.
	CMPQ  CX, $16
	JA    extend
	TESTQ CX, CX
	JNZ   rounds

	ADD_TO_STATE(0, Y0)
	ADD_TO_STATE(1, Y1)
	ADD_TO_STATE(2, Y2)
	ADD_TO_STATE(3, Y3)
	ADD_TO_STATE(4, Y4)
	ADD_TO_STATE(5, Y5)
	ADD_TO_STATE(6, Y6)
	ADD_TO_STATE(7, Y7)
	VZEROUPPER
	RET
