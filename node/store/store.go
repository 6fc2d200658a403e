package store

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	lverrors "github.com/syndtr/goleveldb/leveldb/errors"
	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/store/internal/query"
	"github.com/quoratedb/quorate/node/store/internal/tally"
	"github.com/quoratedb/quorate/quorum/version"
)

// Store is an open data directory. It is safe for concurrent use, except that commits for one shard must
// not overlap. The caller owns the objects it returns.
type Store struct {
	disk    Disk
	db      *logdb.DB
	history *keptHistory

	identity atomic.Pointer[Identity]
	writing  chan struct{} // a lock, held while replacing the identity file
	hlcBound version.HLC   // greatest durable bound at open

	inUse         gate
	fatal         chan error
	fatalOnce     sync.Once
	damaged       chan *DamagedError
	damagedOnce   sync.Once
	damagedValues chan error
	writers       sync.Pool // *commit
	rows          *rowCache
	tallies       *tally.Book
	logScrub      *query.LogScrub
	logs          logs
	sweeper       sweeper
	ring          ringRows
}

var (
	_ step.Engine       = (*Store)(nil)
	_ step.StrongEngine = (*Store)(nil)
)

// Open opens the data directory dir and durably increments its boot count. It formats a missing or empty
// directory with a new random store id. Errors: ErrInUse, ErrOlderFormat, ErrNewerFormat, ErrNoDatabase,
// ErrNoIdentity, ErrMismatch, ErrForeign, ErrUnwritable, ErrTooFewFiles, *DamagedError, *QuarantinedError.
func Open(dir string, o Options) (*Store, error) {
	if _, err := o.FilesLeft(); err != nil {
		return nil, err
	}
	d, err := openDir(dir)
	if err != nil {
		return nil, err
	}
	s, err := OpenOn(d, o)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return s, nil
}

// OpenOn is like Open for an already locked disk. On error the caller must close d.
func OpenOn(d Disk, o Options) (*Store, error) {
	id, err := loadIdentity(d)
	if err != nil {
		return nil, err
	}
	s := newStore(d, o)
	if err := s.openDatabase(id, o); err != nil {
		return nil, err
	}
	if err := s.boot(id, o); err != nil {
		return nil, errors.Join(err, s.db.Close(), s.history.close())
	}
	s.history.keepCutting()
	return s, nil
}

func newStore(d Disk, o Options) *Store {
	if o.CacheBytes == 0 {
		o.CacheBytes = cacheBytes
	}
	s := &Store{
		disk:          d,
		rows:          newRowCache(o.CacheBytes),
		fatal:         make(chan error, 1),
		damaged:       make(chan *DamagedError, 1),
		damagedValues: make(chan error, 1),
		writing:       make(chan struct{}, 1),
	}
	s.inUse.idle = make(chan struct{}, 1)
	s.writers.New = func() any { return &commit{} }
	return s
}

func (s *Store) openDatabase(id Identity, o Options) error {
	if id.formatting {
		// This database has never acknowledged anything, so start over.
		if err := s.disk.DropDatabase(); err != nil {
			return fmt.Errorf("clear an interrupted format: %w", err)
		}
	}
	tree, log, err := s.disk.Database(id.formatting)
	if err == nil {
		s.history, err = openHistory(s.disk, o)
		if err == nil {
			s.db, err = logdb.Open(tree, log, s.databaseOptions(o, id.formatting))
			if err == nil {
				return nil
			}
			err = errors.Join(err, s.history.close())
		}
		err = errors.Join(err, tree.Close(), log.Close())
	}
	if errors.Is(err, leveldisk.ErrMissing) {
		return fmt.Errorf("%w: %s has the identity of store %v but no database; "+
			"restore the database, or move the directory away to start as a new store that the peers refill",
			ErrNoDatabase, s.disk.Path(), id.SID)
	}
	return s.explain("open the database in "+s.disk.Path(), err)
}

// boot increments the boot count, in the identity file first, so that no count is used twice.
func (s *Store) boot(id Identity, o Options) error {
	if !id.formatting {
		if err := s.checkOwner(id); err != nil {
			return err
		}
	}
	bound, err := s.readBounds()
	if err != nil {
		return err
	}
	s.hlcBound = bound
	if err := s.checkCounters(); err != nil {
		return err
	}
	if err := s.openTallies(o); err != nil {
		return err
	}
	s.logScrub = query.OpenLogScrub(s.db)
	if err := s.logs.load(s, s.db); err != nil {
		return err
	}
	if err := s.nextStart(&id); err != nil {
		return err
	}
	id.formatting = false
	// A formatted identity without an owner row would be refused, so the first boot writes the row first.
	// Later boots write it last, and a crash may leave it one behind.
	if id.Boot == 1 {
		err = s.putOwner(id)
	}
	if err == nil {
		err = saveIdentity(s.disk, id)
	}
	if err == nil && id.Boot > 1 {
		err = s.putOwner(id)
	}
	if err != nil {
		return s.explain("record this start", err)
	}
	s.history.Publish()
	s.identity.Store(&id)
	return nil
}

// Fatal delivers the first failed write or sync; the process must end (D2).
func (s *Store) Fatal() <-chan error { return s.fatal }

func (s *Store) fail(err error) {
	s.fatalOnce.Do(func() { s.fatal <- err })
}

// Damaged delivers the first damage that a read finds in a table or that is passed to ReportDamage. Reads
// of the affected rows return step.ErrCorrupt, and scans cannot get past them. The store may keep serving,
// but must be replaced as soon as that is safe (D4).
func (s *Store) Damaged() <-chan *DamagedError { return s.damaged }

// DamagedValues delivers the file and offset of values in the log that fail their checksum. Each affects
// only its own row (D8). Reports are dropped while one is waiting.
func (s *Store) DamagedValues() <-chan error { return s.damagedValues }

// onDamage receives the damage that the database finds.
func (s *Store) onDamage(err error) {
	if !errors.Is(err, logdb.ErrDamagedValue) {
		s.checkDamage(err)
		return
	}
	select {
	case s.damagedValues <- err:
	default:
	}
}

// checkDamage sends a read error to Damaged if it indicates a damaged file.
func (s *Store) checkDamage(err error) {
	var table *lverrors.ErrCorrupted
	var file *storage.ErrCorrupted
	switch {
	case errors.As(err, &table):
		err = table
	case errors.As(err, &file):
		err = file
	case errors.As(err, new(*leveldisk.ErrDamaged)):
	default:
		return
	}
	var d *DamagedError
	if errors.As(s.explain("read", err), &d) {
		s.damagedOnce.Do(func() { s.damaged <- d })
	}
}

// ReportDamage declares rows untrustworthy even though their tables are intact. The store then counts as
// damaged, as with a bad table (D4).
func (s *Store) ReportDamage(why error) {
	s.checkDamage(why)
	s.damagedOnce.Do(func() { s.damaged <- &DamagedError{Dir: s.disk.Path(), File: databaseName, Reason: why.Error()} })
}

// Yield tells the store whether clients are busy. While they are, it reclaims space more slowly (D9).
func (s *Store) Yield(busy bool) { s.db.Yield(busy) }

// Spare returns the space reserved for a full disk, or nil. The Raft log shares it.
func (s *Store) Spare() *Spare { return s.disk.Spare() }

// FreeBytes returns the file system space available to this process.
func (s *Store) FreeBytes() (uint64, error) { return s.disk.FreeBytes() }

// Close waits for the calls in progress and closes the store. Later calls get
// ErrClosed; a second Close does nothing.
func (s *Store) Close() error {
	if !s.inUse.close() {
		return nil
	}
	s.sweeper.done.Wait()
	return errors.Join(s.db.Close(), s.history.close(), s.disk.Close())
}

// gate counts calls in progress so that Close can wait for them: goleveldb must not be closed while an
// iterator is open.
type gate struct {
	inside atomic.Int64
	closed atomic.Bool
	idle   chan struct{}
}

func (g *gate) enter() bool {
	g.inside.Add(1)
	if g.closed.Load() {
		g.leave()
		return false
	}
	return true
}

func (g *gate) leave() {
	if g.inside.Add(-1) == 0 && g.closed.Load() {
		select {
		case g.idle <- struct{}{}:
		default:
		}
	}
}

func (g *gate) close() (first bool) {
	if g.closed.Swap(true) {
		return false
	}
	for g.inside.Load() != 0 {
		<-g.idle
	}
	return true
}

// Identity returns the store's current identity.
func (s *Store) Identity() Identity { return *s.identity.Load() }

// SetCluster durably and permanently makes the store a member of a cluster.
func (s *Store) SetCluster(id hashring.ClusterID) error {
	return s.changeIdentity(func(i *Identity) error {
		if !i.Cluster.IsZero() && i.Cluster != id {
			return fmt.Errorf("%w: the store belongs to cluster %v, not %v", ErrMismatch, i.Cluster, id)
		}
		i.Cluster = id
		return nil
	})
}

// SetPromise makes the promise to join one bootstrap set durable.
func (s *Store) SetPromise(p Promise) error {
	return s.changeIdentity(func(i *Identity) error {
		if len(p.Members) > maxPromised {
			return fmt.Errorf("a bootstrap set has at most %d members, not %d", maxPromised, len(p.Members))
		}
		p.Members = append([]hashring.SID(nil), p.Members...)
		i.Promise = &p
		return nil
	})
}

func (s *Store) changeIdentity(change func(*Identity) error) error {
	if !s.inUse.enter() {
		return ErrClosed
	}
	defer s.inUse.leave()
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	id := s.Identity()
	if err := change(&id); err != nil {
		return err
	}
	if err := saveIdentity(s.disk, id); err != nil {
		s.fail(err)
		return err
	}
	s.identity.Store(&id)
	return nil
}
