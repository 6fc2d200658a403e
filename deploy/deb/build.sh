#!/bin/sh
# Builds dist/quorate_VERSION_ARCH.deb. It needs only Go. GOARCH selects another architecture.
set -eu
cd "$(dirname "$0")/../.."
GOARCH=$(go env GOARCH)
VERSION=$(sed -n 's/^const Version = "\(.*\)"$/\1/p' internal/buildinfo/buildinfo.go)
export GOARCH VERSION
GOOS='' GOARCH='' GOBIN="$PWD/dist" go install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
CGO_ENABLED=0 GOOS=linux go build -trimpath -o dist/quorate ./cmd/quorate
dist/nfpm package --config deploy/deb/nfpm.yaml --packager deb --target dist/
