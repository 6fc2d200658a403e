package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/backup"
	"github.com/quoratedb/quorate/protocol"
)

// newRestore returns "backup restore", which is also a top-level command.
func newRestore(a *app) *cobra.Command {
	var id string
	var buckets []string
	var undelete, verify bool
	c := &cobra.Command{
		Use:   "restore LOCATION",
		Short: "Restore a backup into a cluster",
		Args:  cobra.ExactArgs(1),
		Long: `Restore a backup into a cluster of any size. It creates the buckets, or fills empty ones,
and never overwrites a value. It refuses the bucket that was backed up, and any that has keys,
because it would bring back what was deleted there; --undelete asks for exactly that.
If it is interrupted, run it again: it continues. If files are damaged, it restores the rest,
names what is missing and exits with code 1.

It takes the newest complete backup. If an older one has a bucket that this one lacks, or is of
another cluster, it restores nothing and lists the backups to choose from with --id.

` + locationHelp,
		RunE: func(c *cobra.Command, args []string) error {
			if undelete && verify {
				return usagef("--verify cannot be combined with --undelete, after which a bucket may hold more than the backup")
			}
			return a.backupJob(c.Context(), args[0], true, func(ctx context.Context, j *backupJob) error {
				m, err := j.choose(ctx, id, buckets)
				if err != nil {
					return err
				}
				targets, err := restoreTargets(m, buckets)
				if err != nil {
					return err
				}
				err = j.Restore(ctx, m, targets, undelete)
				if gaps, ok := errors.AsType[backup.Gaps](err); ok {
					return j.reportGaps(ctx, m, targets, gaps, verify)
				}
				if err != nil {
					return err
				}
				j.note("backup %s is restored", m.ID)
				if verify {
					return j.verify(ctx, m, targets)
				}
				j.finish("")
				names := []string{}
				for _, t := range targets {
					names = append(names, t.Name)
				}
				g := grid{head: []string{"id", "keys", "buckets"}, nums: []int{2}}
				g.add(m.ID, j.Keys.Load(), strings.Join(names, ","))
				return a.show(view{doc: map[string]any{"id": m.ID, "keys": j.Keys.Load(), "buckets": names}, table: g.String, raw: g.raw})
			})
		},
	}
	c.Flags().StringVar(&id, "id", "", "the backup to restore (default: the newest complete one, if it replaces all others)")
	c.Flags().StringSliceVar(&buckets, "bucket", nil, "restore only these buckets; OLD=NEW restores one under another name")
	c.Flags().BoolVar(&undelete, "undelete", false,
		"add every key that a bucket lacks, including those deleted on purpose since the backup")
	c.Flags().BoolVar(&verify, "verify", false, "afterwards, read the buckets and compare them with the backup")
	a.clientFlags(c, asTable)
	return c
}

// reportGaps returns the error of a restore that has left something out. With verify, it first compares the buckets
// of which nothing is known to be missing.
func (j *backupJob) reportGaps(ctx context.Context, m *backup.Manifest, targets []backup.Target, gaps backup.Gaps, verify bool) error {
	err := fmt.Errorf("backup %s is restored except for the following:%w", m.ID, gaps)
	whole := slices.DeleteFunc(slices.Clone(targets), func(t backup.Target) bool {
		return slices.ContainsFunc(gaps, func(g backup.Gap) bool { return g.Bucket == t.Name && !errors.Is(g.Err, backup.ErrDiffers) })
	})
	if verify && len(whole) > 0 {
		return errors.Join(err, j.verify(ctx, m, whole))
	}
	return err
}

// choose returns the backup with the id, or else the newest complete one of the buckets, or else the newest partial
// one. It does not guess between backups of which neither replaces the other (R6).
func (j *backupJob) choose(ctx context.Context, id string, buckets []string) (*backup.Manifest, error) {
	if id != "" {
		return j.find(ctx, id)
	}
	var names []string
	for _, text := range buckets {
		old, _, _ := strings.Cut(text, "=")
		names = append(names, old)
	}
	all, err := backup.Current(ctx, j.Store, names)
	if errors.Is(err, backup.ErrDamaged) || errors.Is(err, backup.ErrNewer) {
		return nil, fmt.Errorf("%w; choose another backup with --id", err)
	} else if err != nil {
		return nil, err
	}
	complete := slices.DeleteFunc(slices.Clone(all), func(m *backup.Manifest) bool { return !m.Complete(names...) })
	switch len(complete) {
	case 0:
		if i := slices.IndexFunc(all, (*backup.Manifest).IsFinished); i >= 0 {
			return all[i], nil
		}
		return j.find(ctx, "") // for its error, or that of restoreTargets
	case 1:
		switch used, newest := complete[0], all[0]; {
		case newest == used:
		case newest.IsFinished():
			j.note("using backup %s, because the newer one is partial; --id %s restores what that has", used.ID, newest.ID)
		default:
			j.noteSkipped(used.ID, newest.ID)
		}
		return complete[0], nil
	}
	var choices strings.Builder
	for _, m := range complete {
		r := backupRowOf(m)
		fmt.Fprintf(&choices, "\n  --id %s   cluster %s, %s, buckets %s", r.ID, r.Cluster, bytesText(r.Bytes), strings.Join(r.Buckets, ","))
	}
	return nil, fmt.Errorf("the newest backup does not replace all older ones; %w. Choose one:%s", backup.ErrConflict, &choices)
}

// restoreTargets resolves the values of --bucket. None means all buckets.
func restoreTargets(m *backup.Manifest, flags []string) (targets []backup.Target, err error) {
	if len(flags) == 0 {
		for _, b := range m.Buckets {
			flags = append(flags, b.Name)
		}
	}
	for _, text := range flags {
		old, name, renamed := strings.Cut(text, "=")
		if !renamed {
			name = old
		}
		switch i := slices.IndexFunc(m.Buckets, func(b backup.Bucket) bool { return b.Name == old }); {
		case i < 0:
			return nil, fmt.Errorf("bucket %s was %w in backup %s", printable(old), backup.ErrNotFound, m.ID)
		case !protocol.ValidBucketName(name):
			return nil, usagef("--bucket: %q is not a bucket name", name)
		case slices.ContainsFunc(targets, func(t backup.Target) bool { return t.Name == name }):
			return nil, usagef("--bucket: %s is named twice", name)
		default:
			targets = append(targets, backup.Target{From: &m.Buckets[i], Name: name})
		}
	}
	return targets, nil
}

// verify compares the restored buckets with the backup, and fails if any differs.
func (j *backupJob) verify(ctx context.Context, m *backup.Manifest, targets []backup.Target) error {
	for _, t := range targets {
		j.Parts.Add(int64(len(t.From.Parts)))
	}
	var rows []contentsRow
	var gaps backup.Gaps
	for _, t := range targets {
		stored, live, err := j.Verify(ctx, t)
		if more, ok := errors.AsType[backup.Gaps](err); ok {
			gaps = append(gaps, more...)
			continue
		}
		if err != nil {
			return err
		}
		rows = append(rows, contentsRow{t.Name, stored, &live})
	}
	j.finish("")
	if err := j.a.showContents(m, rows); err != nil {
		return err
	}
	if slices.ContainsFunc(rows, func(r contentsRow) bool { return *r.Cluster != r.Contents }) {
		return &coded{exitConflict, errors.New("the cluster differs from the backup; that is expected if clients have written to it")}
	}
	if len(gaps) > 0 {
		return fmt.Errorf("not all buckets could be compared:%w", gaps)
	}
	return nil
}
