package dump

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
)

func isConsul(head []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(head), []byte("[")) }

// readConsul reads the JSON array that "consul kv export" prints, one entry at a time.
func readConsul(in Input, emit func(Record) error) error {
	bounded := &io.LimitedReader{R: in, N: lineMax}
	dec := json.NewDecoder(bounded)
	dec.DisallowUnknownFields() // other arrays must not pass for empty values, nor namespaces be merged
	if _, err := dec.Token(); err != nil {
		return truncated(err)
	}
	for n := 1; dec.More(); n++ {
		var e struct {
			Key   string `json:"key"`
			Flags uint64 `json:"flags"`
			Value []byte `json:"value"`
		}
		bounded.N = lineMax
		if err := dec.Decode(&e); err != nil {
			return fmt.Errorf("entry %d: %w", n, truncated(err))
		}
		if e.Value == nil {
			return fmt.Errorf(`entry %d has no value; use the output of "consul kv export" as it is`, n)
		}
		v := Value{Data: e.Value}
		if e.Flags != 0 {
			v.ContentType = "application/octet-stream; consul-flags=" + strconv.FormatUint(e.Flags, 10)
		}
		if err := emit(Record{Bucket: DefaultBucket, Key: e.Key, Values: []Value{v}}); err != nil {
			return err
		}
	}
	if _, err := dec.Token(); err != nil {
		return truncated(err)
	}
	if _, err := dec.Token(); err != io.EOF {
		return errors.New("data follows the array")
	}
	return nil
}
