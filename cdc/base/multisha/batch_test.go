package multisha

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

type sum = [sha256.Size]byte

// eachKernel calls test without a kernel, and then with each one that the CPU has. Each comes a
// second time at no cost, so that it also gets the groups that wouldn't pay.
func eachKernel(test func()) {
	defer func(k kernel) { chosen = k }(chosen)
	kernels := []kernel{{}}
	for _, k := range available() {
		kernels = append(kernels, k, kernel{lanes: k.lanes})
	}
	for _, chosen = range kernels {
		test()
	}
}

func add(b *Batch[sum], message []byte) {
	b.Add(func(buf []byte) []byte { return append(buf, message...) })
}

func randomMessages(seed uint64, sizes []int) [][]byte {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	random := rand.NewChaCha8(key)
	messages := make([][]byte, len(sizes))
	for i, size := range sizes {
		messages[i] = make([]byte, size)
		random.Read(messages[i])
	}
	return messages
}

// compare hashes random messages of the given sizes with each kernel, and with crypto/sha256.
func compare(t *testing.T, seed uint64, sizes []int) {
	t.Helper()
	messages := randomMessages(seed, sizes)
	var b Batch[sum] // from the second kernel on, its buffers hold old bytes
	eachKernel(func() {
		b.Reset()
		for _, m := range messages {
			add(&b, m)
		}
		if got := len(b.Sums()); got != len(messages) {
			t.Fatalf("kernel %+v: %d sums, want %d", chosen, got, len(messages))
		}
		for i, got := range b.Sums() {
			if want := sha256.Sum256(messages[i]); got != want {
				t.Fatalf("kernel %+v, seed %d: message %d of %d, with %d bytes: got %x, want %x",
					chosen, seed, i, len(sizes), sizes[i], got, want)
			}
		}
	})
}

func TestEverySizeOfPadding(t *testing.T) {
	for size := range 4 * sha256.BlockSize {
		compare(t, 1, slices.Repeat([]int{size}, maxLanes+1))
	}
}

func TestEveryNumberOfMessages(t *testing.T) {
	for n := range 2*maxWaiting + 2 {
		compare(t, 2, slices.Repeat([]int{70}, n))
	}
}

func TestMixedSizes(t *testing.T) {
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		sizes := make([]int, random.IntN(3*maxWaiting))
		for i := range sizes {
			sizes[i] = random.IntN(1 << random.IntN(int(seed%14)+5))
		}
		compare(t, seed, sizes)
	}
}

func TestLongMessagesAmongShortOnes(t *testing.T) {
	short := slices.Repeat([]int{100}, 20)
	for _, size := range []int{maxMessageBytes, maxMessageBytes + 1, keptBytes + 1} {
		compare(t, 3, slices.Concat(short, []int{size}, short, slices.Repeat([]int{size}, 5), short))
	}
}

// FuzzBatch takes each message's size from two bytes: a number, and a shift that mostly is small.
func FuzzBatch(f *testing.F) {
	f.Add(uint64(0), []byte{})
	f.Add(uint64(1), []byte{0, 0, 55, 0, 56, 0, 63, 0, 64, 0, 119, 0, 120, 0, 255, 255, 1, 0})
	f.Add(uint64(2), slices.Repeat([]byte{200, 0, 250, 0, 9, 128}, 60))
	f.Fuzz(func(t *testing.T, seed uint64, shape []byte) {
		var sizes []int
		for ; len(shape) >= 2 && len(sizes) < 3*maxWaiting; shape = shape[2:] {
			sizes = append(sizes, int(shape[0])<<max(0, int(shape[1])/16-6)+int(shape[1])%16)
		}
		compare(t, seed, sizes)
	})
}

func TestKnownSumsKeepTheirPlaces(t *testing.T) {
	messages := randomMessages(4, slices.Repeat([]int{30}, 40))
	eachKernel(func() {
		var b Batch[sum]
		add(&b, []byte("forgotten"))
		b.Reset()
		var want []sum
		for i, m := range messages {
			if want = append(want, sha256.Sum256(m)); i%5 == 0 {
				b.AddSums(want[i])
			} else {
				add(&b, m)
			}
			if i == 19 {
				add(&b, []byte("cut off"))
				b.Truncate(20)
			}
		}
		if b.Len() != len(want) || !slices.Equal(b.Sums(), want) {
			t.Errorf("kernel %+v: got %x, want %x", chosen, b.Sums(), want)
		}
	})
}

func TestMemoryIsBounded(t *testing.T) {
	sizes := slices.Concat(slices.Repeat([]int{maxMessageBytes}, 40), []int{4 * keptBytes}, make([]int, 1000))
	messages := randomMessages(5, sizes)
	eachKernel(func() {
		var b Batch[sum]
		for i, m := range messages {
			if add(&b, m); cap(b.padded) > keptBytes || len(b.waiting) > maxWaiting {
				t.Fatalf("kernel %+v: after message %d, %d wait in %d bytes", chosen, i, len(b.waiting), cap(b.padded))
			}
		}
	})
}

func TestUsedBatchAllocatesNothing(t *testing.T) {
	message := make([]byte, 200)
	eachKernel(func() {
		var b Batch[sum]
		n := testing.AllocsPerRun(10, func() {
			b.Reset()
			for range 2 * maxWaiting {
				add(&b, message)
			}
			b.Sums()
		})
		if n != 0 {
			t.Errorf("kernel %+v: %v allocations, want 0", chosen, n)
		}
	})
}

func TestLanesOnlyWhereTheyPay(t *testing.T) {
	k := kernel{lanes: 8, cost: 3}
	for _, c := range []struct {
		sizes []uint32
		want  bool
	}{
		{[]uint32{200, 200, 200}, false},
		{[]uint32{200, 200, 200, 200}, true},
		{[]uint32{9, 9, 9, 9, 9, 9, 9, 4000}, false},
	} {
		var group []message
		for _, size := range c.sizes {
			group = append(group, message{size: size})
		}
		if got := k.pays(group); got != c.want {
			t.Errorf("sizes %v: got %v, want %v", c.sizes, got, c.want)
		}
	}
}

func TestPays(t *testing.T) {
	defer func(k kernel) { chosen = k }(chosen)
	if chosen = (kernel{}); Pays(1000) {
		t.Error("a batch pays without a kernel")
	}
	if chosen = (kernel{lanes: 8, cost: 3}); Pays(3) || !Pays(4) {
		t.Errorf("at a cost of 3: %v for 3 messages and %v for 4, want false and true", Pays(3), Pays(4))
	}
}

// BenchmarkBatch compares the kernels with crypto/sha256, which has 0 lanes. A kernel's cost is the
// number of messages at which both are equally fast. Run it with GODEBUG=cpu.sha=off too.
func BenchmarkBatch(b *testing.B) {
	defer func(k kernel) { chosen = k }(chosen)
	random, mixed := rand.New(rand.NewPCG(1, 1)), make([]int, 500)
	for i := range mixed {
		mixed[i] = 40 + random.IntN(1<<random.IntN(13))
	}
	loads := [][]int{mixed, slices.Repeat([]int{50}, 500), slices.Repeat([]int{16000}, 64)}
	for _, n := range []int{2, 3, 4, 6, 8, 500} {
		loads = append(loads, slices.Repeat([]int{240}, n))
	}
	for _, sizes := range loads {
		messages := randomMessages(1, sizes)
		name := fmt.Sprintf("messages=%d/bytes=%d-%d", len(sizes), slices.Min(sizes), slices.Max(sizes))
		for _, k := range append([]kernel{{}}, available()...) {
			b.Run(fmt.Sprintf("%s/lanes=%d", name, k.lanes), func(b *testing.B) {
				chosen = kernel{lanes: k.lanes}
				var batch Batch[sum]
				for b.Loop() {
					batch.Reset()
					for _, m := range messages {
						add(&batch, m)
					}
					batch.Sums()
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*len(messages)), "ns/message")
			})
		}
	}
}
