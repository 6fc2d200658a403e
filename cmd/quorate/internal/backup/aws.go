package backup

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/ini.v1"
)

// awsSettings are the settings of the AWS tools that say where S3 is and whom to trust there. Each is "" if unset.
type awsSettings struct {
	profile  string
	endpoint string // a URL
	region   string
	caBundle string // the path of a PEM file
}

// readAWSSettings reads the environment, and for what that leaves open, the profile in the AWS tools' two files.
func readAWSSettings(getenv func(string) string) (awsSettings, error) {
	home := cmp.Or(getenv("HOME"), getenv("USERPROFILE"))
	expand := func(path string) string {
		if rest, ok := strings.CutPrefix(path, "~/"); ok {
			return filepath.Join(home, rest)
		}
		return path
	}
	config, err := readINI(expand(cmp.Or(getenv("AWS_CONFIG_FILE"), "~/.aws/config")), home)
	if err != nil {
		return awsSettings{}, err
	}
	keys, err := readINI(expand(cmp.Or(getenv("AWS_SHARED_CREDENTIALS_FILE"), "~/.aws/credentials")), home)
	if err != nil {
		return awsSettings{}, err
	}

	profile := cmp.Or(getenv("AWS_PROFILE"), getenv("AWS_DEFAULT_PROFILE"), "default")
	known := profile == "default" || keys.HasSection(profile) || config.HasSection("profile "+profile)
	if !known && getenv("AWS_ACCESS_KEY_ID") == "" {
		return awsSettings{}, fmt.Errorf("the AWS profile %q is neither in the config file nor in the credentials file", profile)
	}
	setting := func(name string) string {
		value := cmp.Or(keys.Section(profile).Key(name).String(), config.Section("profile "+profile).Key(name).String())
		if profile == "default" {
			return cmp.Or(value, config.Section("default").Key(name).String())
		}
		return value
	}
	s3 := config.Section("services " + setting("services")).Key("s3")
	return awsSettings{
		profile: profile,
		endpoint: cmp.Or(getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL"), nestedValue(s3, "endpoint_url"),
			setting("endpoint_url")),
		region:   cmp.Or(getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION"), setting("region")),
		caBundle: expand(cmp.Or(getenv("AWS_CA_BUNDLE"), setting("ca_bundle"), getenv("REQUESTS_CA_BUNDLE"))),
	}, nil
}

// readINI reads a file of the AWS tools. One that does not exist is empty, and so is one in a home directory that a
// service's account may not enter.
func readINI(path, home string) (*ini.File, error) {
	text, err := os.ReadFile(path)
	closedHome := errors.Is(err, fs.ErrPermission) && strings.HasPrefix(path, filepath.Join(home, ".aws"))
	if errors.Is(err, fs.ErrNotExist) || closedHome {
		return ini.Empty(), nil
	}
	if err != nil {
		return nil, err
	}
	file, err := ini.LoadSources(ini.LoadOptions{AllowNestedValues: true, SpaceBeforeInlineComment: true}, text)
	if err != nil { // the parser's error quotes the line, which may hold a secret
		return nil, fmt.Errorf("%s is not a valid file of AWS settings", path)
	}
	return file, nil
}

// nestedValue returns the value of an indented "name = value" line below key, or "".
func nestedValue(key *ini.Key, name string) string {
	for _, line := range key.NestedValues() {
		left, value, _ := strings.Cut(line, "=")
		if strings.TrimSpace(left) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// readCABundle returns the certificates in a PEM file.
func readCABundle(path string) (*x509.CertPool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("the CA bundle for S3: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("the CA bundle for S3: %s holds no certificate in PEM format", path)
	}
	return pool, nil
}
