//go:build !linux

package memory

import "context"

// UseHugePages does nothing: only Linux lets a process ask for them.
func UseHugePages(context.Context, Budget) {}
