package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/snapshot"
)

// memory is a Store in a map.
type memory struct {
	mu    sync.Mutex
	files map[string][]byte
}

func newMemory() *memory { return &memory{files: map[string][]byte{}} }

func (m *memory) String() string                          { return "memory" }
func (m *memory) RemoveDir(context.Context, string) error { return nil }

func (m *memory) Put(_ context.Context, name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.files[name] = data
	return nil
}

func (m *memory) Get(_ context.Context, name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if data, ok := m.files[name]; ok {
		return data, nil
	}
	return nil, fs.ErrNotExist
}

func (m *memory) Remove(_ context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.files, name)
	return nil
}

func (m *memory) List(_ context.Context, dir string) (Listing, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	listing := Listing{}
	for name, data := range m.files {
		if dir == "" {
			listing[path.Dir(name)] = Entry{Kind: Directory}
		} else if path.Dir(name) == dir {
			listing[path.Base(name)] = Entry{RegularFile, int64(len(data))}
		}
	}
	return listing, nil
}

// writeChain writes one backup a day, from day 1. Each odd day's is full, and the next builds on it.
func writeChain(t *testing.T, days int) *memory {
	s := newMemory()
	var layers [][]Chunk
	for day := 1; day <= days; day++ {
		if day%2 == 1 {
			layers = nil
		}
		m := &Manifest{ID: idOfDay(day), Buckets: []Bucket{{snapshot.Bucket{Name: "b"}, []*Part{{Layers: layers}}}}}
		w := &layerWriter{store: s, name: func() string { return m.ID + "/b.0000.0001" }}
		record := snapshot.Record{Key: []byte(m.ID), Fingerprint: 1, Values: []snapshot.Value{{}}}
		err := errors.Join(s.Put(t.Context(), path.Join(m.ID, baseName), m.encode()), w.add(t.Context(), record), w.flush(t.Context()))
		layers = append(layers, w.chunks)
		m.Buckets[0].Parts[0].Layers = layers
		m.Finished = time.Unix(1, 0)
		if err := errors.Join(err, s.Put(t.Context(), path.Join(m.ID, manifestName), m.encode())); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// wantIntact checks the backups of the days from first to last.
func wantIntact(t *testing.T, when string, s Store, first, last int) {
	t.Helper()
	for day := first; day <= last; day++ {
		m, _, err := Find(t.Context(), s, idOfDay(day))
		if err == nil {
			_, err = (&Job{Store: s}).Check(t.Context(), &m.Buckets[0])
		}
		if err != nil {
			t.Fatalf("%s: the backup of day %d: %v", when, day, err)
		}
	}
}

// liar is a store whose reads number from to to-1 deny that files exist. It is not safe for concurrent use.
type liar struct {
	Store
	from, to int
	gets     bool              // they find nothing
	shown    func(all int) int // how many entries a listing has
	reads    int
}

func (l *liar) lies() bool {
	l.reads++
	return l.from < l.reads && l.reads <= l.to
}

func (l *liar) Get(ctx context.Context, name string) ([]byte, error) {
	if l.lies() && l.gets {
		return nil, fs.ErrNotExist
	}
	return l.Store.Get(ctx, name)
}

func (l *liar) List(ctx context.Context, dir string) (Listing, error) {
	listing, err := l.Store.List(ctx, dir)
	if l.lies() {
		for _, name := range slices.Sorted(maps.Keys(listing))[l.shown(len(listing)):] {
			delete(listing, name)
		}
	}
	return listing, err
}

// R8: whenever it begins and however long it lasts, a time of false answers costs no backup that is to be kept.
func TestPruneBelievesNoSingleAbsence(t *testing.T) {
	const days = 4
	chain := writeChain(t, days)
	for name, lie := range map[string]liar{
		"files are not found":    {gets: true, shown: func(all int) int { return all }},
		"listings are cut short": {shown: func(all int) int { return all / 2 }},
		"both":                   {gets: true, shown: func(all int) int { return all / 2 }},
		"an empty store answers": {gets: true, shown: func(int) int { return 0 }},
	} {
		for _, keep := range []int{1, 3, 1000} {
			for from, reads := 0, 1; from < reads; from++ {
				for _, length := range []int{1, 2, 3, 4, 6, 10, 1000} {
					s := &memory{files: maps.Clone(chain.files)}
					l := &liar{Store: s, from: from, to: from + length, gets: lie.gets, shown: lie.shown}
					_, err := (&Job{Store: l, Note: func(string, ...any) {}}).Prune(t.Context(), keep, 0)
					reads = max(reads, min(l.reads, 60))
					wantIntact(t,
						fmt.Sprintf("%s in %d reads after %d, --keep %d, error %v", name, length, from, keep, err), s,
						max(1, days-keep+1), days)
				}
			}
		}
	}
}

// R8: prune has further defences, but other commands would take such a backup for pruned and choose an older one.
func TestAListedManifestIsNotTakenForAbsent(t *testing.T) {
	chain := writeChain(t, 1)
	load := func(falseReads int) (*Manifest, error) {
		l := &liar{Store: chain, to: falseReads, gets: true, shown: func(all int) int { return all }}
		return Load(t.Context(), l, idOfDay(1))
	}
	if m, err := load(1); err != nil || !m.IsFinished() {
		t.Errorf("after one false answer: got %+v, %v, want the finished backup", m, err)
	}
	if m, err := load(1000); err == nil {
		t.Errorf("while no file is found: got %+v, want an error", m)
	}
}

// notes collects the lines of Job.Note.
type notes struct {
	mu   sync.Mutex
	text string
}

func (n *notes) add(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.text += fmt.Sprintf(format+"\n", args...)
}

func (n *notes) want(t *testing.T, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(n.text, part) {
			t.Errorf("the notes lack %q:\n%s", part, n.text)
		}
	}
}

func TestPruneRemovesOnlyWhatABackupWrote(t *testing.T) {
	s, elsewhere := Dir(t.TempDir()), Dir(t.TempDir())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(d Dir, name string, data []byte) {
		must(os.MkdirAll(d.path(path.Dir(name)), 0o700))
		must(os.WriteFile(d.path(name), data, 0o600))
	}
	for name, data := range writeChain(t, 3).files {
		write(s, name, data)
	}
	old := idOfDay(1)
	foreign := []string{old + "/notes.txt", old + "/photos.data.zst", old + "/b.0000.0002.data.zst/inside",
		"20200102-000000.000", "20200103-000000,000/progress.json"}
	for _, name := range foreign {
		write(s, name, nil)
	}
	write(s, old+"/.progress.json123", nil)
	write(elsewhere, progressName, nil)
	must(os.Symlink(string(elsewhere), s.path("20200101-000000.000")))
	must(os.Symlink(elsewhere.path(progressName), s.path(old+"/"+progressName)))

	var said notes
	_, err := (&Job{Store: s, Note: said.add}).Prune(t.Context(), 1, 0)
	must(err)
	for _, name := range append(foreign, "20200101-000000.000/"+progressName, old+"/"+progressName) {
		_, err := os.Stat(s.path(name))
		must(err)
	}
	said.want(t, "removed backup "+old, "removed 3 files of "+old, "left 4 entries of "+old,
		"removed 2 files of "+idOfDay(2), "it is a link")
	wantIntact(t, "after the prune", s, 3, 3)
	if err := s.Remove(t.Context(), "20200101-000000.000/"+progressName); err == nil {
		t.Error("Remove has followed a link")
	}

	must(os.RemoveAll(string(elsewhere))) // as if its disk were not mounted
	if _, err := (&Job{Store: s, Note: t.Logf}).Prune(t.Context(), 1, 0); err == nil {
		t.Error("a link that leads nowhere was taken for a directory without a backup")
	}
}

// R6: a backup that cannot be restored replaces none that can.
func TestADamagedBackupDisplacesNoOther(t *testing.T) {
	s := writeChain(t, 3)
	delete(s.files, idOfDay(3)+"/b.0000.0001"+dataSuffix)
	var said notes
	removed, err := (&Job{Store: s, Note: said.add}).Prune(t.Context(), 1, 0)
	if err != nil || !slices.Equal(removed, []string{idOfDay(1)}) {
		t.Errorf("pruning removed %v, %v; want only the backup of day 1 removed", removed, err)
	}
	said.want(t, "does not count for bucket b")
	wantIntact(t, "after the prune", s, 2, 2)
}

// rclone removes the old object when an upload fails, so a running backup may be without its progress.
func TestABackupWithoutProgressIsNotTakenForPruned(t *testing.T) {
	s := writeChain(t, 3)
	delete(s.files, path.Join(idOfDay(2), manifestName))
	before := len(s.files)
	if _, err := (&Job{Store: s, Note: t.Logf}).Prune(t.Context(), 1000, 0); err != nil || len(s.files) != before {
		t.Errorf("%d of %d files are left; %v", len(s.files), before, err)
	}
}

// R9: a damaged manifest keeps a restore from choosing only if that backup may be the one to choose.
func TestChoosingBesideADamagedManifest(t *testing.T) {
	s := writeChain(t, 3)
	s.files[path.Join(idOfDay(2), manifestName)] = []byte("damaged")
	if current, err := Current(t.Context(), s, nil); err != nil || len(current) != 1 || current[0].ID != idOfDay(3) {
		t.Errorf("with an older manifest damaged: %v, %v", current, err)
	}
	s.files[path.Join(idOfDay(3), manifestName)] = []byte("damaged")
	if current, err := Current(t.Context(), s, nil); !errors.Is(err, ErrDamaged) {
		t.Errorf("with the newest manifest damaged: %v, %v", current, err)
	}
}

func TestABackupFromTheFutureAgesNoOther(t *testing.T) {
	p := &pruning{keepMissing: 24 * time.Hour, newest: "29990101-000000.000"}
	if p.givenUp(rank{newest: time.Now().UTC().Format(idLayout)}) {
		t.Error("a bucket that was backed up just now is given up")
	}
}
