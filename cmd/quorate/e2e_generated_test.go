//go:build generators

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Clients that are generated from /openapi.json write a value, read it, delete it and are
// told that it is gone. The generators come from public registries.
func TestE2EGeneratedClients(t *testing.T) {
	n := newNode(t, "n1")
	n.start()
	n.ready()
	for _, g := range []struct {
		program string
		script  string // $1 is the node; openapi.json and the program are in the directory
	}{
		{"main.go", `
			export GOFLAGS=-mod=mod
			mkdir api
			go run github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.9.0 -package api -generate types,client openapi.json >api/api.go
			go mod init generated
			go get github.com/oapi-codegen/runtime@v1.10.0
			go run . "$1"`},
		{"main.py", `
			python3 -m venv .venv
			PATH="$PWD/.venv/bin:$PATH"
			pip install -q openapi-python-client==0.29.1
			openapi-python-client generate --path openapi.json --meta none --output-path api --fail-on-warning
			python main.py "$1"`},
		{"main.ts", `
			npm init -y
			npm pkg set type=module
			npm install @hey-api/openapi-ts@0.99.0 typescript@5.9.3 @types/node@24.10.1 tsx@4.21.0
			npx openapi-ts -i openapi.json -o api
			npx tsc --noEmit --strict --skipLibCheck --module esnext --target es2022 --moduleResolution bundler --types node main.ts
			npx tsx main.ts "$1"`},
	} {
		t.Run(g.program, func(t *testing.T) {
			dir := t.TempDir()
			program, err := os.ReadFile(filepath.Join("testdata/generated", g.program))
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, g.program), program, 0o644)
			}
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, "openapi.json"),
					[]byte(must(t, "GET", "http://"+n.api+"/openapi.json", "", 200)), 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
			cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", g.script, "bash", "http://"+n.api)
			cmd.Dir = dir
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("the script for the generated client failed: %v\n%s", err, out)
			}
		})
	}
}
