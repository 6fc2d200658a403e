// Package conf loads a node's configuration. In increasing order of precedence, values come from defaults,
// a file, the environment and flags. The struct tags of node.Config define the keys, their defaults and
// their descriptions.
package conf

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/internal/memory"
	"github.com/quoratedb/quorate/node"
)

// EnvPrefix is the prefix of all configuration variables.
const EnvPrefix = "QUORATE_"

// Key describes one setting. Hidden keys are for tests and are not documented.
type Key struct {
	Name    string // used in the file and as the flag name
	Env     string
	Default string // as text; "" for none
	Doc     string
	Hidden  bool

	kind  kind
	field int
}

// Type returns a human-readable name for the value's type.
func (k Key) Type() string { return k.kind.name() }

type kind uint8

const (
	kindString kind = iota
	kindInt
	kindBool
	kindDuration
	kindList
	kindSize
)

func (k kind) name() string {
	return [...]string{"string", "integer", "true or false", "duration", "list", "size"}[k]
}

// Keys lists every key in the order of node.Config.
func Keys() []Key {
	t := reflect.TypeFor[node.Config]()
	keys := make([]Key, 0, t.NumField())
	for i := range t.NumField() {
		f := t.Field(i)
		name := f.Tag.Get("koanf")
		if name == "" || name == "-" {
			continue
		}
		keys = append(keys, Key{
			Name:    name,
			Env:     envName(name),
			Default: f.Tag.Get("default"),
			Doc:     f.Tag.Get("doc"),
			Hidden:  f.Tag.Get("hidden") == "true",
			kind:    kindOf(f.Type),
			field:   i,
		})
	}
	return keys
}

func envName(key string) string {
	return EnvPrefix + strings.ToUpper(strings.NewReplacer("-", "_", ".", "_").Replace(key))
}

func kindOf(t reflect.Type) kind {
	switch {
	case t == reflect.TypeFor[time.Duration]():
		return kindDuration
	case t == reflect.TypeFor[memory.Size]():
		return kindSize
	case t == reflect.TypeFor[[]string]():
		return kindList
	case t.Kind() == reflect.Bool:
		return kindBool
	case t.Kind() == reflect.String:
		return kindString
	case t.Kind() == reflect.Int, t.Kind() == reflect.Int64:
		return kindInt
	}
	panic("node.Config has a field of unsupported type: " + t.String())
}

// parse reads the text of a default, a variable or a flag.
func (k Key) parse(text string) (any, error) {
	switch k.kind {
	case kindInt:
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return n, nil
		}
	case kindBool:
		if b, err := strconv.ParseBool(text); err == nil {
			return b, nil
		}
	case kindDuration:
		if d, err := time.ParseDuration(text); err == nil {
			return d.String(), nil
		}
	case kindSize:
		if new(memory.Size).UnmarshalText([]byte(text)) == nil {
			return text, nil
		}
	case kindList:
		return splitList(text), nil
	default:
		return text, nil
	}
	return nil, fmt.Errorf("%q is not %s", text, wants[k.kind])
}

func splitList(text string) []string {
	out := []string{}
	for _, s := range strings.Split(text, ",") {
		s = strings.TrimSpace(s)
		if s != "" {
			out = append(out, s)
		}
	}
	return out
}

// format renders a value for "config print".
func (k Key) format(v reflect.Value) string {
	switch x := v.Interface().(type) {
	case []string:
		return strings.Join(x, ",")
	case time.Duration:
		return x.String()
	default:
		return fmt.Sprint(x)
	}
}
