package authority

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
)

// Step is one of the three steps that replace an authority or a gossip key. Holders that are one step
// apart still understand each other, so each step must reach all of them before the next one is taken.
type Step string

const (
	Add  Step = "add"  // everybody accepts the new one too
	Use  Step = "use"  // everybody uses the new one
	Drop Step = "drop" // nobody accepts the old one
)

// These files in ca/ hold the new secret between Add and Use. A step that was interrupted can be repeated.
const (
	nextSignerFile = "ca.next"
	nextGossipFile = "gossip.next"
)

// RotateAuthority takes one step towards a new authority and updates all directories in the tree. Use
// issues new certificates, which are valid for the given time.
func (a *Authority) RotateAuthority(step Step, valid time.Duration) error {
	fresh, err := newSigner()
	if err != nil {
		return err
	}
	return a.rotate(step, nextSignerFile, signerPEM(fresh), func(text []byte) error {
		if step == Drop {
			a.bundle = []*x509.Certificate{a.signer.Leaf}
			return nil
		}
		next, err := parseSigner(text)
		if err != nil {
			return err
		}
		a.bundle = append(slices.DeleteFunc(a.bundle, next.Leaf.Equal), next.Leaf)
		if step == Add {
			return nil
		}
		a.signer = next
		return a.each(func(s Subject) error { _, err := a.Issue(s, valid); return err })
	})
}

// RotateGossip takes one step towards a new gossip key and updates all directories in the tree.
func (a *Authority) RotateGossip(step Step) error {
	return a.rotate(step, nextGossipFile, trust.NewKeyring().Text(), func(text []byte) error {
		if step == Drop {
			a.gossip = a.gossip[:1]
			return nil
		}
		next, err := trust.ParseKeyring(text)
		if err != nil {
			return err
		}
		others := slices.DeleteFunc(a.gossip, func(key [trust.KeyBytes]byte) bool { return key == next[0] })
		a.gossip = slices.Concat(others, next)
		if step == Use {
			a.gossip = slices.Concat(next, others)
		}
		if len(a.gossip) > trust.MaxKeys {
			return fmt.Errorf("there are %d gossip keys already: drop the old ones", trust.MaxKeys)
		}
		return nil
	})
}

// rotate checks the order of the steps, passes the new secret to change, and writes the result. Add stores
// fresh as the new secret unless there is one already.
func (a *Authority) rotate(step Step, nextFile string, fresh []byte, change func(next []byte) error) error {
	next, err := trust.ReadFile(a.path(nextFile))
	added := !errors.Is(err, fs.ErrNotExist)
	switch {
	case added && err != nil:
		return err
	case step != Add && step != Use && step != Drop:
		return fmt.Errorf("%q is not a step: want add, use or drop", step)
	case step == Use && !added:
		return errors.New(`there is nothing new to use: the first step is "add"`)
	case step == Drop && added:
		return errors.New(`the old one is still in use: the next step is "use"`)
	case step == Add && !added:
		next = fresh
		if err := writeFiles(a.path(""), file{nextFile, next}); err != nil {
			return err
		}
	}
	if err := change(next); err != nil {
		return err
	}
	if err := a.save(); err != nil {
		return err
	}
	err = a.each(func(s Subject) error { return writeFiles(a.Dir(s.Name), a.shared(s.Role)...) })
	if err == nil && step == Use {
		err = os.Remove(a.path(nextFile))
	}
	return err
}

func (a *Authority) each(do func(Subject) error) error {
	all, err := a.Subjects()
	for i := 0; err == nil && i < len(all); i++ {
		err = do(all[i])
	}
	return err
}
