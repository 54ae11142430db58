package multisha

import (
	"crypto/sha256"
	"os"
	"syscall"
	"testing"
)

// The buffer lies between two pages that can't be read, so a kernel that leaves it crashes the test.
// The last message is the shortest, and its lane is idle while the others go on.
func TestKernelsStayInTheBuffer(t *testing.T) {
	page := os.Getpagesize()
	memory, err := syscall.Mmap(-1, 0, 3*page, syscall.PROT_NONE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Munmap(memory)
	buf := memory[page : 2*page : 2*page]
	if err := syscall.Mprotect(buf, syscall.PROT_READ|syscall.PROT_WRITE); err != nil {
		t.Fatal(err)
	}
	// With their padding, these fill the page.
	messages := randomMessages(6, []int{page/2 - 9, page/2 - sha256.BlockSize - 9, 0})
	eachKernel(func() {
		b := Batch[sum]{padded: buf[:0]}
		for _, m := range messages {
			add(&b, m)
		}
		if &b.padded[:1][0] != &buf[0] {
			t.Fatal("the batch has left the guarded buffer")
		}
		b.Sums()
	})
}
