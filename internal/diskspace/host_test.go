package diskspace

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestReserveDependsOnDiskAndPriority(t *testing.T) {
	const nfs, size = 0x6969, 100 << 30
	root := Disk{device: 1, kind: ext4, blocks: 1, Size: size, Free: size / 2}
	second, share, container := root, root, root
	second.device = 2
	share.device, share.kind, share.blocks = 3, nfs, 3
	container.device, container.kind = 4, overlay
	claim := Disk{device: 5, kind: ext4, blocks: 2, Size: 1 << 30, Free: 1 << 29}
	node := &host{etcd: []etcdDisk{{Disk: root}}, kubelet: []Disk{root}}
	pod := &host{kubelet: []Disk{container}, isEtcdHidden: true}

	for name, c := range map[string]struct {
		host                *host
		disk                Disk
		routine, deferrable int64
	}{
		"the root disk of a node":        {node, root, EtcdReserve, 16 << 30},
		"another disk of the same size":  {node, second, 0, 0},
		"an overlay on the root disk":    {node, container, EtcdReserve, 16 << 30},
		"a host without kubelet":         {&host{etcd: node.etcd}, root, EtcdReserve, EtcdReserve},
		"a pod that does not mount etcd": {pod, root, EtcdReserve, 16 << 30},
		"a share in that pod":            {pod, share, 0, 0},
		"a small volume of that pod":     {pod, claim, 0, 0},
		"a laptop":                       {&host{}, root, 0, 0},
	} {
		d := c.host.describe(c.disk)
		for p, kept := range map[Priority]int64{Routine: c.routine, Deferrable: c.deferrable, Urgent: 0} {
			fits, exceeds := d.check(p, d.Free-kept), d.check(p, d.Free-kept+1)

			what := fmt.Sprintf("%s, priority %d", name, p)
			if fits != nil {
				t.Errorf("%s: got %v for a size that fits, want no error", what, fits)
			}
			if exceeds == nil {
				t.Errorf("%s: got no error for one more byte, want one", what)
			}
			expect.Equal(t, what+": one more byte is refused with ErrReserved", errors.Is(exceeds, ErrReserved), kept > 0)
		}
	}
}

// Writers that have each counted on the same free space stop at the reserve.
func TestWritersShareTheRoom(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		d := Disk{Free: EtcdReserve + random.Int64N(200<<20), Reserve: EtcdReserve}
		count := 1 + random.Int64N(4)
		var writers []io.Writer
		for range count {
			writers = append(writers, (&Meter{check: func(_, need int64) error { return d.check(Routine, need) }}).Writer(io.Discard))
		}
		for data := make([]byte, meterStep); len(writers) > 0; {
			i := random.IntN(len(writers))
			n, err := writers[i].Write(data[random.IntN(len(data)):])
			d.Free -= int64(n)
			if err != nil {
				writers = slices.Delete(writers, i, i+1)
			}
		}
		if left := d.Free - EtcdReserve; left < -(count-1)*meterStep || left > meterStep {
			t.Fatalf("%d writers have stopped %d bytes before the reserve", count, left)
		}
	}
}

func TestSmallWritesLeaveRoomForEtcdAndKubelet(t *testing.T) {
	const size = 100 << 30
	for name, c := range map[string]struct{ free, left int64 }{
		"etcd":    {EtcdReserve, walGrowth},
		"kubelet": {size / 100 * kubeletPercent, size / 100 * 15},
	} {
		d := Disk{Free: c.free}
		if !d.isSmall(0, c.free/16) || d.isSmall(0, c.free-c.left+1) {
			t.Errorf("small work is not a sixteenth of %d bytes, or leaves %s less than %d", c.free, name, c.left)
		}
	}
}

// The size of a spool can be unknown. It must not pass the limit in small steps, nor stop before it.
func TestGrowingFileStopsAtTheLimitForSmallWrites(t *testing.T) {
	for _, free := range []int64{2 << 20, 330 << 20} {
		d := Disk{Free: free, Reserve: EtcdReserve}
		meter := &Meter{check: func(written, need int64) error {
			if d.isSmall(written, need) {
				return nil
			}
			return d.check(Routine, need)
		}}
		const page = 4 << 10
		for meter.Allow(page) == nil {
			d.Free -= page
		}
		if written := free - d.Free; written != free/16 {
			t.Errorf("%d of %d free bytes were written", written, free)
		}
	}
}

func TestWriterYieldsToAnother(t *testing.T) {
	dir, promised := t.TempDir(), int64(1<<60)
	ctx := Behind(t.Context(), dir, func() int64 { return promised })
	before := Check(ctx, dir, 1, "")
	promised = 0
	if after := Check(ctx, dir, 1, ""); before == nil || after != nil {
		t.Errorf("while the other writes: %v; afterwards: %v", before, after)
	}
}
