package snapshot_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// asBucket gives a store the URL of a bucket.
type asBucket struct{ storage.Store }

func (asBucket) String() string { return "s3://backups/etcd" }

// Random saves and copies go to a directory or to a bucket. A naive model says which of them the store takes.
func TestPlainDataNeedsAChoice(t *testing.T) {
	t.Parallel()
	recipients := new(seal.Recipients)
	must.Do(recipients.Add(must.Get(age.GenerateX25519Identity()).Recipient().String()))
	choices := []seal.Options{{}, {}, {AllowsPlain: true}, {Recipients: recipients}}
	member := newSource(t, newEtcd(t))

	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		s, source := newSaving(t, member, "store"), newSaving(t, member, "store")
		source.options.Now = s.options.Now
		source.options.Random = s.options.Random

		isBucket := seed%2 == 0
		if isBucket {
			s.catalog.Store = asBucket{s.catalog.Store}
		}

		stored, isNewestEncrypted := 0, false
		for step := range 10 {
			choice := choices[random.IntN(len(choices))]
			var err error
			if random.IntN(2) == 0 {
				s.options.Seal = choice
				_, err = s.save()
			} else {
				plain := must.Get(source.save()).Stores[0].Backup
				copying := snapshot.CopyOptions{Recipients: choice.Recipients, AllowsPlain: choice.AllowsPlain}
				_, err = source.catalog.Copy(t.Context(), plain, s.catalog.Store, copying)
			}

			what := fmt.Sprintf("seed %d, step %d (%v)", seed, step, err)
			isAccident := choice == seal.Options{} && (isBucket || isNewestEncrypted)
			expect.Equal(t, what+": refused", errors.Is(err, snapshot.ErrUnencrypted), isAccident)
			if !isAccident {
				stored++
				isNewestEncrypted = choice.Recipients != nil
			}
			expect.Equal(t, what+": backups", len(must.Get(s.catalog.Index(t.Context()))), stored)
		}
	}
}
