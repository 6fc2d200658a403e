package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

// Publish prints a report. It also writes the text to textFile and the figures to jsonFile, unless those
// are empty.
func Publish(text string, figures any, textFile, jsonFile string) error {
	fmt.Print("\n", text)
	var errs []error
	if textFile != "" {
		errs = append(errs, os.WriteFile(textFile, []byte(text), 0o644))
	}
	if jsonFile != "" {
		out, err := json.MarshalIndent(figures, "", "  ")
		if err == nil {
			err = os.WriteFile(jsonFile, append(out, '\n'), 0o644)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
