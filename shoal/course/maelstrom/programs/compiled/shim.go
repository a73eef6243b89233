// Runs a Go program on virtual time. go.py adds this file to Go's runtime, and turns.py drives it.
//
// The whole program, with its package variables and init functions, runs in a testing/synctest bubble. One
// goroutine runs at a time, until it blocks, and the runtime's random choices follow the seed.

package runtime

import (
	"internal/runtime/atomic"
	"unsafe"
)

const (
	shoalSliceNs      = 1e9 // a goroutine that computes for this much real time is preempted
	shoalGarbageBytes = 16 << 20
)

var shoal struct {
	isOn                     bool
	channel, now, epoch, pid int64
	random                   uint64
	input, output            []byte
	arrived                  chan struct{}
	piece                    [4096]byte
	preemptAt                atomic.Int64 // 0 while the program stands still
}

// shoalBegin reads SHOAL_START. It runs before the runtime can allocate.
func shoalBegin() bool {
	const name = "SHOAL_START="
	for i := argc + 1; argv_index(argv, i) != nil; i++ {
		text := gostringnocopy(argv_index(argv, i))
		if len(text) > len(name) && text[:len(name)] == name {
			var numbers [5]int64
			shoalParse(text[len(name):], numbers[:])
			shoal.channel, shoal.now, shoal.epoch, shoal.pid = numbers[0], numbers[1], numbers[2], numbers[4]
			shoal.epoch += shoal.pid // a few nanoseconds, because many seed their rng with the time
			shoal.random, shoal.isOn = uint64(numbers[3]), true
			*argv_index(argv, i) = '_' // child processes are ordinary programs
		}
	}
	return shoal.isOn
}

func shoalParse(text string, numbers []int64) {
	for i := 0; i < len(text); i++ {
		if text[i] == ' ' {
			numbers = numbers[1:]
		} else {
			numbers[0] = numbers[0]*10 + int64(text[i]-'0')
		}
	}
}

// shoalMain takes the place of the rest of runtime.main.
func shoalMain() {
	unlockOSThread()
	synctestRun(shoalTurns)
}

func shoalTurns() {
	bubble := getg().bubble
	bubble.now = shoal.epoch + shoal.now
	shoal.arrived = make(chan struct{}, 1)
	shoalStep("ready ", nil)
	go shoalProgram()
	for {
		synctestWait()
		if gcController.heapLive.Load() > 2*gcController.heapMarked+shoalGarbageBytes {
			GC()
		}
		wake := []byte("-1")
		if next := bubble.timers.wakeTime(); next != 0 {
			wake = itoa(make([]byte, 20), uint64(next-shoal.epoch))
		}
		getg().m.p.ptr().schedtick = 1 // it decides when the scheduler looks at the global queue
		shoalStep("idle ", wake)
		shoalOffer()
	}
}

func shoalProgram() {
	for module := &firstmoduledata; module != nil; module = module.next {
		doInit(module.inittasks)
	}
	main := main_main
	main()
	exit(0)
}

// shoalStep reports a step, and waits for the response. No other goroutine runs meanwhile.
func shoalStep(kind string, rest []byte) {
	bubble := getg().bubble
	piece := &shoal.piece
	text := append([]byte(kind), itoa(piece[:20], uint64(bubble.now-shoal.epoch))...)
	text = append(append(append(text, ' '), rest...), '\n')
	shoal.preemptAt.Store(0)
	thread := acquirem()
	for len(text) > 0 {
		text = text[shoalCount(write1(uintptr(shoal.channel), unsafe.Pointer(&text[0]), int32(len(text)))):]
	}
	var numbers [2]int64
	for begin := 0; begin == 0 || len(text) < begin+int(numbers[1]); {
		text = append(text, piece[:shoalCount(read(int32(shoal.channel), unsafe.Pointer(piece), 4096))]...)
		for i := 0; begin == 0 && i < len(text); i++ {
			if text[i] == '\n' {
				shoalParse(string(text[:i]), numbers[:])
				begin = i + 1
			}
		}
	}
	shoal.input = append(shoal.input, text[len(text)-int(numbers[1]):]...)
	bubble.now = max(bubble.now, shoal.epoch+numbers[0])
	systemstack(func() {
		own := thread.curg
		thread.curg = nil // as synctestRun does
		bubble.timers.check(bubble.now, bubble)
		thread.curg = own
	})
	releasem(thread)
	shoal.preemptAt.Store(nanotime() + shoalSliceNs)
}

func shoalCount(result int32) int32 {
	if result <= 0 && result != -_EINTR {
		exit(1)
	}
	return max(result, 0)
}

// shoalOffer wakes a reader of stdin, if there is input.
func shoalOffer() {
	if len(shoal.input) > 0 && len(shoal.arrived) == 0 {
		shoal.arrived <- struct{}{}
	}
}

func shoalKeepsRunning(now int64) bool {
	at := shoal.preemptAt.Load()
	return shoal.isOn && (at == 0 || now < at)
}

//go:nosplit
//go:linkname shoalIsInside
func shoalIsInside() bool { return shoal.isOn && getg().bubble != nil }

// shoalRandom is SplitMix64.
//
//go:nosplit
func shoalRandom() uint64 {
	shoal.random += 0x9e3779b97f4a7c15
	x := (shoal.random ^ shoal.random>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

//go:linkname shoalFill
func shoalFill(bytes []byte) {
	for i := range bytes {
		bytes[i] = byte(shoalRandom())
	}
}

//go:linkname shoalPid
func shoalPid() int { return int(shoal.pid) }

//go:linkname shoalRead
func shoalRead(into []byte) int {
	for len(shoal.input) == 0 {
		<-shoal.arrived
	}
	count := copy(into, shoal.input)
	shoal.input = shoal.input[count:]
	shoalOffer()
	return count
}

//go:linkname shoalWrite
func shoalWrite(text []byte) {
	for _, one := range text {
		if one != '\n' {
			shoal.output = append(shoal.output, one)
			continue
		}
		line := shoal.output
		shoal.output = nil
		shoalStep("line ", line)
	}
}

//go:linkname shoalRenamed
func shoalRenamed(problem error) error {
	if problem == nil && shoalIsInside() {
		shoalStep("write ", nil)
	}
	return problem
}
