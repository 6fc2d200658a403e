package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// withSiblings gives the key "k" the concurrent values "bread" and "milk".
func withSiblings(t *testing.T, b *Bucket) {
	t.Helper()
	first := must(b.Put(t.Context(), "k", nil, All()))
	for _, item := range []string{"bread", "milk"} {
		must(b.Put(t.Context(), "k", []byte(item), With(first.Context), ContentType("text/plain"), All()))
	}
}

// union merges values that are sets of words.
func union(siblings []Sibling) ([]byte, error) {
	var words []string
	for _, s := range siblings {
		words = append(words, strings.Fields(string(s.Data))...)
	}
	slices.Sort(words)
	return []byte(strings.Join(slices.Compact(words), " ")), nil
}

func addWord(word string) func(*Value) ([]byte, error) {
	return func(v *Value) ([]byte, error) { return append(v.Data, " "+word...), nil }
}

func TestNoReadPassesSiblingsOffAsAValue(t *testing.T) {
	ctx, b := t.Context(), bucketOf(t, realClient(t), BucketConfig{})
	withSiblings(t, b)
	must(b.Put(ctx, "later", []byte("x"), All()))

	failures := map[string]error{}
	_, failures["Get"] = b.Get(ctx, "k")
	_, failures["Head"] = b.Head(ctx, "k")
	_, failures["Update without Merge"] = b.Update(ctx, "k", addWord("salt"))
	failures["GetMany"] = must(b.GetMany(ctx, []string{"k"}))[0].Err
	var listed []string
	for item, err := range b.List(ctx, ListOptions{Values: true}) {
		listed = append(listed, item.Key)
		if item.Key != "k" {
			continue
		}
		failures["List"] = err
		if len(item.Data) == 0 || item.Context != "" {
			t.Errorf("the item has data %q and context %q; want the newest value and no context", item.Data, item.Context)
		}
	}
	if !slices.Equal(listed, []string{"k", "later"}) {
		t.Errorf("listed %q; want the listing to go on after the siblings", listed)
	}

	for call, err := range failures {
		conflict, ok := errors.AsType[*SiblingsError](err)
		if !ok || !errors.Is(err, ErrSiblings) || !errors.Is(err, ErrConflict) {
			t.Errorf("%s: got %v, want a *SiblingsError", call, err)
			continue
		}
		if conflict.Count != 2 || conflict.Context == "" || conflict.ETag == "" {
			t.Errorf("%s: got %+v, want two siblings, a context and an ETag", call, *conflict)
		}
		if got := string(must(union(conflict.Siblings))); call != "Head" && got != "bread milk" {
			t.Errorf("%s: the siblings are %q", call, got)
		}
	}

	must(b.Update(ctx, "k", addWord("salt"), Merge(union), All()))
	if v := must(b.Get(ctx, "k", All())); string(v.Data) != "bread milk salt" || v.ContentType != "text/plain" {
		t.Errorf("after Update: %q of type %s", v.Data, v.ContentType)
	}
}

func TestConcurrentUpdatesAreAllKept(t *testing.T) {
	for _, mode := range []string{"eventual", "strong"} {
		t.Run(mode, func(t *testing.T) {
			ctx, b := t.Context(), bucketOf(t, realClient(t), BucketConfig{Mode: mode})
			const writers = 4
			var haveRead, done sync.WaitGroup
			haveRead.Add(writers)
			for i := range writers {
				meet := sync.OnceFunc(func() { // so that all find the key missing
					haveRead.Done()
					haveRead.Wait()
				})
				done.Go(func() {
					defer meet()
					_, err := b.Update(ctx, "k", func(v *Value) ([]byte, error) {
						meet()
						return addWord(fmt.Sprint(i))(v)
					}, Merge(union))
					if err != nil {
						t.Error(err)
					}
				})
			}
			done.Wait()
			opts := []GetOption{All()}
			if mode == "strong" {
				opts = nil
			}
			v := must(b.readMerged(ctx, "k", union, opts))
			if got := string(must(union([]Sibling{{Data: v.Data}}))); got != "0 1 2 3" {
				t.Errorf("the key has the words %q, want one of each writer", got)
			}
		})
	}
}

// A value of a strong bucket has no context, and neither has an item of a listing without values.
func TestAnEmptyContextIsRejected(t *testing.T) {
	ctx, b := t.Context(), bucketOf(t, realClient(t), BucketConfig{})
	failures := map[string]error{}
	_, failures["Put"] = b.Put(ctx, "k", nil, With(""))
	_, failures["Delete"] = b.Delete(ctx, "k", With(""))
	_, failures["Batch"] = b.Batch(ctx, []Operation{{Key: "k"}}, IfMatch(""))
	_, failures["Increment"] = b.Increment(ctx, "n", 1, IfMatch(""))
	_, failures["Update"] = b.Update(ctx, "k", addWord("x"), IdempotencyKey(NewIdempotencyKey()))
	for call, err := range failures {
		if !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", call, err)
		}
	}
}

func TestAWatchExplainsAMissingOrAmbiguousValue(t *testing.T) {
	ctx, b := t.Context(), bucketOf(t, realClient(t), BucketConfig{})
	withSiblings(t, b)
	must(b.Increment(ctx, "striped", 5, Stripes(4), All()))
	var conflict, striped bool
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for e, err := range b.Watch(ctx, WatchOptions{Initial: true}) {
		if err != nil {
			t.Fatalf("%v; saw the siblings: %v, the stripes: %v", err, conflict, striped)
		}
		conflict = conflict || e.Conflict != nil && len(e.Data) > 0 && e.Context == ""
		striped = striped || e.Stripes == 4
		if conflict && striped {
			return
		}
	}
}
