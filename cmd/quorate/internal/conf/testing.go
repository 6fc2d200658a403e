package conf

import (
	"errors"
	"strings"
)

// envTesting must be set to 1 to enable the testing section. A forgotten line in a file must not be enough
// to make a node fake its clock or its disk.
const envTesting = EnvPrefix + "TESTING"

const testingSection = "testing."

var errTesting = errors.New("is only for testing quorate itself; " + envTesting + "=1 in the environment allows it")

// checkTesting rejects keys of the testing section unless envTesting is set.
func checkTesting(l *Loaded, env map[string]string) error {
	if env[envTesting] == "1" {
		return nil
	}
	var faults []error
	for _, k := range Keys() {
		if from := l.Origin[k.Name]; strings.HasPrefix(k.Name, testingSection) && from != "default" && from != "" {
			faults = append(faults, &Error{Place: from, Key: k.Name, Err: errTesting})
		}
	}
	return errors.Join(faults...)
}
