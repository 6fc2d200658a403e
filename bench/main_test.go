package main

import (
	"os"
	"strings"
	"testing"
)

func TestEveryScenarioRefusesAStrayArgument(t *testing.T) {
	for _, s := range scenarios {
		var stderr strings.Builder
		status := run(t.Context(), []string{s.name, "stray"}, &stderr)
		if status != exitFailed || !strings.Contains(stderr.String(), `unexpected argument "stray"`) {
			t.Errorf("%s: got status %d and %q, want a complaint about the argument", s.name, status, &stderr)
		}
	}
}

func TestEveryScenarioIsInTheUsageAndTheReadme(t *testing.T) {
	var usage strings.Builder
	if status := run(t.Context(), nil, &usage); status != exitUsage {
		t.Errorf("got status %d without a scenario, want %d", status, exitUsage)
	}
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	dirs, err := os.ReadDir("scenarios")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		if !strings.Contains(usage.String(), "  "+dir.Name()+" ") {
			t.Errorf("the usage lacks %s", dir.Name())
		}
		if !strings.Contains(string(readme), "go run . "+dir.Name()) {
			t.Errorf("README.md has no example of %s", dir.Name())
		}
	}
}
