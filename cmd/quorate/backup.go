package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/backup"
)

const locationHelp = `LOCATION is a directory on this machine, or s3://BUCKET/PREFIX. It holds any number of
backups. For S3, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use ~/.aws/credentials
or an IAM role; AWS_ENDPOINT_URL names another provider, and AWS_CA_BUNDLE its private CA.
The profile in ~/.aws/config is read as the AWS tools read it.`

func newBackup(a *app) *cobra.Command {
	return group("backup", "Create, check and restore backups",
		newBackupCreate(a), newBackupList(a), newBackupCheck(a), newRestore(a), newBackupPrune(a))
}

func newBackupCreate(a *app) *cobra.Command {
	var buckets []string
	var full bool
	c := &cobra.Command{
		Use:   "create LOCATION",
		Short: "Back up a running cluster",
		Args:  cobra.ExactArgs(1),
		Long: `Back up a running cluster. Only what has changed since the last backup in LOCATION is
copied. If a backup is interrupted, the next one continues its work. If some partitions cannot
be read, it copies the others, names what is missing and exits with code 1.

` + locationHelp,
		RunE: func(c *cobra.Command, args []string) error {
			return a.backupJob(c.Context(), args[0], true, func(ctx context.Context, j *backupJob) error {
				m, err := j.Create(ctx, buckets, full)
				if m == nil {
					return err
				}
				if err == nil {
					j.finish("backup %s is complete: %d keys were copied", m.ID, j.Keys.Load())
				} else {
					j.finish("")
					err = fmt.Errorf("backup %s lacks the following; the rest can be restored:%w", m.ID, err)
				}
				row := backupRowOf(m)
				row.Keys = new(j.Keys.Load())
				row.Traffic = j.Traffic.Load()
				row.Compared = j.Compared.Load()
				return cmp.Or(a.showBackups(row, row), err)
			})
		},
	}
	c.Flags().StringSliceVar(&buckets, "bucket", nil, "back up only these buckets")
	c.Flags().BoolVar(&full, "full", false, "copy everything, so that this backup needs no earlier one")
	a.clientFlags(c, asTable)
	return c
}

// backupRow summarizes a backup.
type backupRow struct {
	ID       string   `json:"id"`
	Cluster  string   `json:"cluster,omitempty"` // the beginning of its id
	Complete bool     `json:"complete"`
	Buckets  []string `json:"buckets"`
	Bytes    int64    `json:"bytes"`       // of all files that it needs
	Added    int64    `json:"added_bytes"` // of those that it wrote itself
	Problem  string   `json:"problem,omitempty"`
	// Missing has the parts that a finished backup lacks, by bucket.
	Missing map[string][]int `json:"missing,omitempty"`
	// Only "backup create" knows these.
	Keys    *int64 `json:"keys_copied,omitempty"`
	Traffic int64  `json:"traffic_bytes,omitempty"`
	// Compared counts the parts whose keys were all compared, because the history did not reach back to their last copy.
	Compared int64 `json:"parts_compared,omitempty"`
}

func backupRowOf(m *backup.Manifest) backupRow {
	row := backupRow{ID: m.ID, Cluster: m.Cluster.Short(), Complete: m.Complete(), Buckets: []string{}, Missing: map[string][]int{}}
	for _, b := range m.Buckets {
		all, added := b.Sizes(m.ID)
		row.Buckets = append(row.Buckets, b.Name)
		row.Bytes += all
		row.Added += added
		if missing := b.MissingParts(); m.IsFinished() && len(missing) > 0 {
			row.Missing[b.Name] = missing
		}
	}
	return row
}

func (a *app) showBackups(doc any, rows ...backupRow) error {
	g, lines := grid{head: []string{"id", "cluster", "state", "size", "added", "buckets"}, nums: []int{4, 5}}, []any{}
	for _, r := range rows {
		state := "incomplete"
		switch {
		case r.Complete:
			state = "complete"
		case len(r.Missing) > 0:
			state = "partial"
			for _, name := range slices.Sorted(maps.Keys(r.Missing)) {
				fmt.Fprintf(a.stderr, "backup %s lacks %d parts of bucket %s\n", r.ID, len(r.Missing[name]), name)
			}
		case r.Problem != "":
			state = "unreadable"
			fmt.Fprintln(a.stderr, r.Problem)
		}
		g.add(r.ID, r.Cluster, state, bytesText(r.Bytes), bytesText(r.Added), strings.Join(r.Buckets, ","))
		lines = append(lines, r)
	}
	return a.show(view{doc: doc, rows: lines, table: g.String, raw: g.raw})
}

func newBackupList(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "list LOCATION",
		Short: "List the backups in a location",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return a.backupJob(c.Context(), args[0], false, func(ctx context.Context, j *backupJob) error {
				ids, err := backup.IDs(ctx, j.Store)
				if err != nil {
					return err
				}
				rows := []backupRow{}
				for _, id := range ids {
					switch m, err := backup.Load(ctx, j.Store, id); {
					case errors.Is(err, backup.ErrDamaged), errors.Is(err, backup.ErrNewer):
						rows = append(rows, backupRow{ID: id, Problem: err.Error()})
					case err != nil:
						return err
					case !m.IsPruned():
						rows = append(rows, backupRowOf(m))
					}
				}
				if len(rows) == 0 {
					j.note("%v holds no backup", j.Store)
				}
				j.finish("")
				return a.showBackups(map[string]any{"backups": rows}, rows...)
			})
		},
	}
	a.outputFlag(c, asTable)
	return c
}

func newBackupCheck(a *app) *cobra.Command {
	var id string
	c := &cobra.Command{
		Use:   "check LOCATION",
		Short: "Read a whole backup and check it, without a cluster",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return a.backupJob(c.Context(), args[0], false, func(ctx context.Context, j *backupJob) error {
				m, err := j.find(ctx, id)
				if err != nil {
					return err
				}
				for _, b := range m.Buckets {
					j.Parts.Add(int64(len(b.Parts)))
				}
				var rows []contentsRow
				var gaps backup.Gaps
				for i := range m.Buckets {
					contents, err := j.Check(ctx, &m.Buckets[i])
					if more, ok := errors.AsType[backup.Gaps](err); ok {
						gaps = append(gaps, more...)
						continue
					}
					if err != nil {
						return err
					}
					rows = append(rows, contentsRow{Bucket: m.Buckets[i].Name, Contents: contents})
				}
				if len(gaps) > 0 {
					j.finish("")
					return cmp.Or(a.showContents(m, rows),
						fmt.Errorf("backup %s has faults; the rest of it can be restored:%w", m.ID, gaps))
				}
				j.finish("backup %s is intact", m.ID)
				return a.showContents(m, rows)
			})
		},
	}
	c.Flags().StringVar(&id, "id", "", "the backup to check (default: the newest finished one)")
	a.outputFlag(c, asTable)
	return c
}

// contentsRow is a bucket's contents in a backup and, after --verify, in the cluster.
type contentsRow struct {
	Bucket string `json:"bucket"`
	backup.Contents
	Cluster *backup.Contents `json:"cluster,omitempty"`
}

func (a *app) showContents(m *backup.Manifest, rows []contentsRow) error {
	g, lines := grid{head: []string{"bucket", "values", "root"}, nums: []int{2}}, []any{}
	for _, r := range rows {
		cells := []any{r.Bucket, r.Values, r.Root}
		if c := r.Cluster; c != nil {
			g.head = append(g.head[:3], "in the cluster")
			cells = append(cells, "equal")
			if *c != r.Contents {
				cells[3] = fmt.Sprintf("DIFFERENT: %d values, root %s", c.Values, c.Root)
			}
		}
		g.add(cells...)
		lines = append(lines, r)
	}
	return a.show(view{doc: map[string]any{"id": m.ID, "buckets": rows}, rows: lines, table: g.String, raw: g.raw})
}

func newBackupPrune(a *app) *cobra.Command {
	var keep int
	var missing string
	c := &cobra.Command{
		Use:   "prune LOCATION --keep N",
		Short: "Remove old backups",
		Args:  cobra.ExactArgs(1),
		Long: `Keep the newest N complete backups of each bucket of each cluster, with the files that they
build on, and remove the rest. Backups of another cluster, or without a bucket, never replace
those that have it. It is safe to run this during a backup. It removes only files that a
backup has written, follows no links, and says what it has removed.`,
		RunE: func(c *cobra.Command, args []string) error {
			if keep < 1 {
				return usagef("--keep must be at least 1")
			}
			keepMissing, err := parseLifetime("--keep-missing", missing)
			if err != nil {
				return err
			}
			return a.backupJob(c.Context(), args[0], false, func(ctx context.Context, j *backupJob) error {
				_, err := j.Prune(ctx, keep, keepMissing)
				return err
			})
		},
	}
	c.Flags().IntVar(&keep, "keep", 0, "the number of complete backups to keep of each bucket")
	c.Flags().StringVar(&missing, "keep-missing", "",
		"give up a bucket once newer backups have lacked it for this long, such as 90d (default: never)")
	return c
}

// backupJob is a backup.Job that shows its progress.
type backupJob struct {
	*backup.Job
	a     *app
	began time.Time
	mu    sync.Mutex // guards stderr and the following
	over  bool
}

// backupJob calls run with a job on the location, and gives its error an exit code.
func (a *app) backupJob(ctx context.Context, location string, cluster bool, run func(context.Context, *backupJob) error) (err error) {
	j := &backupJob{Job: &backup.Job{SaveEvery: 2 * time.Second}, a: a, began: time.Now()}
	j.Note = j.note
	j.Store, err = backup.Open(location, a.lookupEnv)
	if err != nil {
		return &usageError{err}
	}
	if cluster {
		j.Timeout = a.timeout
		j.Client, err = a.client()
		if err != nil {
			return err
		}
	}
	ctx, cancel := interruptible(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { j.watch(ctx) })
	err = run(ctx, j)
	interrupted := ctx.Err() != nil
	cancel()
	watching.Wait()
	j.finish("")
	switch {
	case err != nil && interrupted:
		return errors.New("interrupted; run the same command again to continue")
	case errors.Is(err, backup.ErrNotFound):
		return &coded{exitNotFound, err}
	case errors.Is(err, backup.ErrConflict), errors.Is(err, backup.ErrDiffers):
		return &coded{exitConflict, err}
	case errors.As(err, new(backup.Gaps)): // the codes of the causes would say that nothing was done
		return &coded{exitOther, err}
	}
	return err
}

func (a *app) lookupEnv(name string) string {
	for _, kv := range slices.Backward(a.environ) {
		if v, ok := strings.CutPrefix(kv, name+"="); ok {
			return v
		}
	}
	return ""
}

// find returns the backup with the id, or else the newest finished one.
func (j *backupJob) find(ctx context.Context, id string) (*backup.Manifest, error) {
	m, skipped, err := backup.Find(ctx, j.Store, id)
	if err == nil && len(skipped) > 0 {
		j.noteSkipped(m.ID, skipped[0])
	}
	return m, err
}

func (j *backupJob) noteSkipped(used, newer string) {
	j.note("using backup %s, because the newer %s is incomplete", used, newer)
}

// note prints a line, in place of the progress line on a terminal. An empty one only removes that.
func (j *backupJob) note(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.a.errTTY && !j.over {
		fmt.Fprint(j.a.stderr, "\r\x1b[K")
	}
	if format != "" {
		fmt.Fprintf(j.a.stderr, format+"\n", args...)
	}
}

// finish is a note after which no progress is shown.
func (j *backupJob) finish(format string, args ...any) {
	j.mu.Lock()
	if j.a.errTTY && !j.over {
		fmt.Fprint(j.a.stderr, "\r\x1b[K")
	}
	j.over = true
	j.mu.Unlock()
	j.note(format, args...)
}

// watch shows the progress until ctx ends.
func (j *backupJob) watch(ctx context.Context) {
	every, layout := awaitLines, "%s\n"
	if j.a.errTTY {
		every, layout = 250*time.Millisecond, "\r\x1b[K%s"
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		j.mu.Lock()
		if parts := j.Parts.Load(); parts > 0 && !j.over {
			fmt.Fprintf(j.a.stderr, layout, progressText(j.Done.Load(), parts, j.Keys.Load(), time.Since(j.began)))
		}
		j.mu.Unlock()
	}
}

func progressText(done, parts, keys int64, took time.Duration) string {
	var leftMS *int64
	if done > 0 {
		leftMS = new(took.Milliseconds() * max(0, parts-done) / done)
	}
	return fmt.Sprintf("%d of %d parts, %s keys, %s keys/s, %s left",
		done, parts, countText(float64(keys)), countText(float64(keys)/took.Seconds()), leftText(leftMS))
}
