//go:build !purego

// One block of SHA-256 in each of 16 lanes. The names are those of FIPS 180-4, 6.2.2.
//
//	Z0-Z7    the working variables a to h
//	Z8-Z14   temporaries
//	Z15      byteSwap
//	DI       the state
//	SI, DX   the base and the lanes' offsets
//	BX       W[t] of the next round, in the schedule of 64 vectors on the stack
//	R8       K[t] of the next round
//	CX       the number of rounds left

#define W(t) ((t)*64)(BX)

// Truth tables for VPTERNLOGD. The destination is the first argument of Ch.
#define XOR3 $0x96
#define CH   $0xCA
#define MAJ  $0xE8

// GATHER loads words t to t+3 of the lanes l, l+4, l+8 and l+12 into the quarters of z. x is z's
// first quarter. Gather instructions are slower, above all with the microcode against Downfall.
#define GATHER(t, l, x, z) \
	MOVL         (4*l)(DX), AX;                \
	VMOVDQU      (4*t)(SI)(AX*1), x;           \
	MOVL         (4*l+16)(DX), AX;             \
	VINSERTI32X4 $1, (4*t)(SI)(AX*1), z, z;    \
	MOVL         (4*l+32)(DX), AX;             \
	VINSERTI32X4 $2, (4*t)(SI)(AX*1), z, z;    \
	MOVL         (4*l+48)(DX), AX;             \
	VINSERTI32X4 $3, (4*t)(SI)(AX*1), z, z;    \
	VPSHUFB      Z15, z, z

// LOAD sets W[t] to W[t+3] from the blocks. It transposes the 4 by 4 words in each quarter.
#define LOAD(t) \
	GATHER(t, 0, X8, Z8);       \
	GATHER(t, 1, X9, Z9);       \
	GATHER(t, 2, X10, Z10);     \
	GATHER(t, 3, X11, Z11);     \
	VPUNPCKLDQ  Z9, Z8, Z12;    \
	VPUNPCKHDQ  Z9, Z8, Z13;    \
	VPUNPCKLDQ  Z11, Z10, Z8;   \
	VPUNPCKHDQ  Z11, Z10, Z9;   \
	VPUNPCKLQDQ Z8, Z12, Z10;   \
	VPUNPCKHQDQ Z8, Z12, Z11;   \
	VPUNPCKLQDQ Z9, Z13, Z12;   \
	VPUNPCKHQDQ Z9, Z13, Z13;   \
	VMOVDQA32   Z10, W(t);      \
	VMOVDQA32   Z11, W(t+1);    \
	VMOVDQA32   Z12, W(t+2);    \
	VMOVDQA32   Z13, W(t+3)

// ADD_BIG_SIGMA adds x rotated by r1, xor by r2, xor by r3, to sum.
#define ADD_BIG_SIGMA(x, r1, r2, r3, sum) \
	VPRORD     $r1, x, Z8;         \
	VPRORD     $r2, x, Z9;         \
	VPRORD     $r3, x, Z10;        \
	VPTERNLOGD XOR3, Z10, Z9, Z8;  \
	VPADDD     Z8, sum, sum

// ADD_SMALL_SIGMA adds W[t] rotated by r1, xor rotated by r2, xor shifted by s, to sum.
#define ADD_SMALL_SIGMA(t, r1, r2, s, sum) \
	VMOVDQA32  W(t), Z10;          \
	VPRORD     $r1, Z10, Z8;       \
	VPRORD     $r2, Z10, Z9;       \
	VPSRLD     $s, Z10, Z10;       \
	VPTERNLOGD XOR3, Z10, Z9, Z8;  \
	VPADDD     Z8, sum, sum

// EXTEND computes W[t+16].
#define EXTEND(t) \
	VMOVDQA32 W(t), Z12;                     \
	VPADDD    W(t+9), Z12, Z12;              \
	ADD_SMALL_SIGMA(t+1, 7, 18, 3, Z12);     \
	ADD_SMALL_SIGMA(t+14, 17, 19, 10, Z12);  \
	VMOVDQA32 Z12, W(t+16)

// ROUND leaves the new e in d, and the new a in h. The next round names the registers accordingly.
#define ROUND(t, a, b, c, d, e, f, g, h) \
	VPADDD      W(t), h, h;           \
	VPADDD.BCST (4*t)(R8), h, h;      \
	VMOVDQA32   e, Z11;               \
	VPTERNLOGD  CH, g, f, Z11;        \
	VPADDD      Z11, h, h;            \
	ADD_BIG_SIGMA(e, 6, 11, 25, h);   \
	VPADDD      h, d, d;              \
	VMOVDQA32   a, Z11;               \
	VPTERNLOGD  MAJ, c, b, Z11;       \
	VPADDD      Z11, h, h;            \
	ADD_BIG_SIGMA(a, 2, 13, 22, h)

#define ADD_TO_STATE(i, z) \
	VPADDD    (64*i)(DI), z, z;  \
	VMOVDQU32 z, (64*i)(DI)

// func compressAVX512(state *laneState, base *byte, offsets *[maxLanes]uint32)
TEXT ·compressAVX512(SB), 0, $4160-24
	MOVQ state+0(FP), DI
	MOVQ base+8(FP), SI
	MOVQ offsets+16(FP), DX
	LEAQ 63(SP), BX
	ANDQ $-64, BX
	LEAQ ·roundConstants(SB), R8
	MOVQ $64, CX

	VBROADCASTI32X4 ·byteSwap(SB), Z15
	LOAD(0)
	LOAD(4)
	LOAD(8)
	LOAD(12)

	VMOVDQU32 (64*0)(DI), Z0
	VMOVDQU32 (64*1)(DI), Z1
	VMOVDQU32 (64*2)(DI), Z2
	VMOVDQU32 (64*3)(DI), Z3
	VMOVDQU32 (64*4)(DI), Z4
	VMOVDQU32 (64*5)(DI), Z5
	VMOVDQU32 (64*6)(DI), Z6
	VMOVDQU32 (64*7)(DI), Z7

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
	ROUND(0, Z0, Z1, Z2, Z3, Z4, Z5, Z6, Z7)
	ROUND(1, Z7, Z0, Z1, Z2, Z3, Z4, Z5, Z6)
	ROUND(2, Z6, Z7, Z0, Z1, Z2, Z3, Z4, Z5)
	ROUND(3, Z5, Z6, Z7, Z0, Z1, Z2, Z3, Z4)
	ROUND(4, Z4, Z5, Z6, Z7, Z0, Z1, Z2, Z3)
	ROUND(5, Z3, Z4, Z5, Z6, Z7, Z0, Z1, Z2)
	ROUND(6, Z2, Z3, Z4, Z5, Z6, Z7, Z0, Z1)
	ROUND(7, Z1, Z2, Z3, Z4, Z5, Z6, Z7, Z0)
	ADDQ $(8*64), BX
	ADDQ $(8*4), R8
	SUBQ $8, CX

	// The schedule is 16 words ahead, so the last 16 rounds don't extend it.
	CMPQ  CX, $16
	JA    extend
	TESTQ CX, CX
	JNZ   rounds

	ADD_TO_STATE(0, Z0)
	ADD_TO_STATE(1, Z1)
	ADD_TO_STATE(2, Z2)
	ADD_TO_STATE(3, Z3)
	ADD_TO_STATE(4, Z4)
	ADD_TO_STATE(5, Z5)
	ADD_TO_STATE(6, Z6)
	ADD_TO_STATE(7, Z7)

	// This cleans only the first 16 registers, which is why the kernel uses no others.
	VZEROUPPER
	RET
