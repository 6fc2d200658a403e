// Package tidy tests the project's conventions: the import order, the restrictions on pure packages, and a
// few style rules. It only parses the source. Each finding gives the location, the problem and the fix.
// Some rules allow an exception if a comment on the line gives the reason.
package tidy
