// Sessions stores login sessions with a TTL, so the cluster removes them when they expire.
//
// The bucket is eventual but strict, so that a lookup
// sees every acknowledged login and logout. A session is written only once: a write that
// extended it could race with a logout and bring it back.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/quoratedb/quorate/client"
)

// sessions maps session IDs to user names.
type sessions struct{ bucket *client.Bucket }

// login starts a session and returns its ID.
//
// After an unknown outcome it tries a new ID instead of repeating the write, because a
// delayed first attempt could arrive after the logout. No user has the abandoned ID,
// and its key expires.
func (s sessions) login(ctx context.Context, user string, ttl time.Duration) (string, error) {
	for attempt := 1; ; attempt++ {
		id := rand.Text()
		_, err := s.bucket.Put(ctx, id, []byte(user), client.TTL(ttl), client.Once())
		if err == nil {
			return id, nil
		}
		if !errors.Is(err, client.ErrOutcomeUnknown) || attempt == 10 {
			return "", err
		}
	}
}

// lookup returns the session's user, or "" if the session has ended or never existed.
func (s sessions) lookup(ctx context.Context, id string) (string, error) {
	v, err := s.bucket.Get(ctx, id)
	if errors.Is(err, client.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return string(v.Data), nil
}

// logout ends a session. After an error the session may still be valid; it is safe to retry.
func (s sessions) logout(ctx context.Context, id string) error {
	_, err := s.bucket.Delete(ctx, id)
	return err
}

func main() {
	addr := flag.String("addr", "127.0.0.1:7400", "HTTP address of a node")
	flag.Parse()
	if err := run(*addr, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(addr string, out io.Writer) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.New(client.Config{Endpoints: []string{addr}})
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Buckets().Create(ctx, client.BucketConfig{Name: "example-sessions", Strict: true}); err != nil {
		return err
	}
	s := sessions{c.Bucket("example-sessions")}
	show := func(when, id string) error {
		user, err := s.lookup(ctx, id)
		if err == nil {
			fmt.Fprintf(out, "%s: user %q\n", when, user)
		}
		return err
	}

	alice, err := s.login(ctx, "alice", time.Hour)
	if err != nil {
		return err
	}
	bob, err := s.login(ctx, "bob", 200*time.Millisecond)
	if err != nil {
		return err
	}
	time.Sleep(500 * time.Millisecond)
	if err := errors.Join(show("1 h session after 0.5 s", alice), show("0.2 s session after 0.5 s", bob)); err != nil {
		return err
	}
	if err := s.logout(ctx, alice); err != nil {
		return err
	}
	return show("1 h session after logout", alice)
}
