//go:build languages

package guide

import (
	"testing"

	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

func TestLanguages(t *testing.T) {
	addr := testcluster.Several(t, 3)[0]
	for language := range commands {
		t.Run(language, func(t *testing.T) { check(t, language, addr) })
	}
}
