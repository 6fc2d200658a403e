package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// s3Timeout limits one operation, including the client's own retries.
	s3Timeout = 10 * time.Minute
	// s3Downloads is how often a download is tried that breaks off. The client only retries until it has begun.
	s3Downloads = 3
)

// s3Store is a Store under a prefix of an S3 bucket.
type s3Store struct {
	client         *minio.Client
	bucket, prefix string
}

// openS3 takes the endpoint, region, credentials and trusted authorities from where the AWS command line takes them.
func openS3(location string, getenv func(string) string) (Store, error) {
	bucket, prefix, _ := strings.Cut(location, "/")
	if bucket == "" {
		return nil, fmt.Errorf("s3://%s names no bucket", location)
	}
	settings, err := readAWSSettings(getenv)
	if err != nil {
		return nil, err
	}
	endpoint, err := url.Parse(cmp.Or(settings.endpoint, "https://s3.amazonaws.com"))
	isWeb := err == nil && (endpoint.Scheme == "http" || endpoint.Scheme == "https")
	if !isWeb || strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("AWS_ENDPOINT_URL, or the profile's endpoint_url, must be of the form https://HOST[:PORT]")
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	if secure && settings.caBundle != "" {
		transport.TLSClientConfig.RootCAs, err = readCABundle(settings.caBundle)
		if err != nil {
			return nil, err
		}
	}
	fromFiles := &credentials.FileAWSCredentials{Profile: settings.profile}
	keys := credentials.NewChainCredentials([]credentials.Provider{fromFiles, &credentials.IAM{}})
	if id := getenv("AWS_ACCESS_KEY_ID"); id != "" {
		keys = credentials.NewStaticV4(id, getenv("AWS_SECRET_ACCESS_KEY"), getenv("AWS_SESSION_TOKEN"))
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds:     keys,
		Secure:    secure,
		Region:    settings.region,
		Transport: onlyS3{transport},
	})
	return &s3Store{client, bucket, strings.Trim(prefix, "/")}, err
}

// onlyS3 turns the pages of a proxy into errors, which minio-go retries. Left alone, it takes any 404 for an absent
// object, and any well-formed page with status 200 for an empty listing.
type onlyS3 struct{ http.RoundTripper }

// sniffBytes is how much of a response is searched for its root element.
const sniffBytes = 1024

var errNotS3 = errors.New("the answer is not from S3; a proxy in front of it may have no route to it")

func (t onlyS3) RoundTrip(req *http.Request) (*http.Response, error) {
	res, err := t.RoundTripper.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if !fromS3(req, res) {
		_ = res.Body.Close() // it is being discarded
		return nil, fmt.Errorf("%s: %w", res.Status, errNotS3)
	}
	return res, nil
}

// fromS3 reports whether a response has the form that S3 gives it. Other errors than 404 mislead nobody.
func fromS3(req *http.Request, res *http.Response) bool {
	switch {
	case res.StatusCode == http.StatusNotFound:
		return bytes.Contains(peek(res), []byte("<Code>NoSuch"))
	case res.StatusCode != http.StatusOK:
		return true
	case req.URL.Query().Has("list-type"):
		return listingRoot.Match(peek(res))
	case req.Method == http.MethodPut && req.Header.Get("Content-Md5") != "": // an upload, not a request for credentials
		return res.Header.Get("ETag") != ""
	}
	return !pageRoot.Match(peek(res))
}

var (
	listingRoot = regexp.MustCompile(`<(\w+:)?List(Bucket|Objects)`)
	pageRoot    = regexp.MustCompile(`(?i)^\s*<(!doctype )?html`)
)

// peek returns the beginning of the body, which can still be read in full.
func peek(res *http.Response) []byte {
	head, err := io.ReadAll(io.LimitReader(res.Body, sniffBytes))
	rest := io.Reader(res.Body)
	if err != nil { // the body itself would report its end the next time
		rest = brokenReader{err}
	}
	res.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(head), rest), res.Body}
	return head
}

type brokenReader struct{ err error }

func (r brokenReader) Read([]byte) (int, error) { return 0, r.err }

func (s *s3Store) String() string { return "s3://" + path.Join(s.bucket, s.prefix) }

func (s *s3Store) wrap(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case minio.ToErrorResponse(err).Code == minio.NoSuchKey:
		err = fs.ErrNotExist
	case errors.As(err, new(x509.UnknownAuthorityError)):
		err = fmt.Errorf("%w; name the file of a private CA in AWS_CA_BUNDLE", err)
	}
	return fmt.Errorf("%v/%s: %w", s, name, err)
}

// Put uploads in one request, with the length and a checksum, so that the server refuses a part of the data. If it is
// not told the length, minio-go takes a broken source for its end.
func (s *s3Store) Put(ctx context.Context, name string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, s3Timeout)
	defer cancel()
	options := minio.PutObjectOptions{SendContentMd5: true, DisableMultipart: true}
	_, err := s.client.PutObject(ctx, s.bucket, path.Join(s.prefix, name), bytes.NewReader(data), int64(len(data)), options)
	return s.wrap(name, err)
}

func (s *s3Store) Get(ctx context.Context, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s3Timeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		body, _, _, err := minio.Core{Client: s.client}.GetObject(ctx, s.bucket, path.Join(s.prefix, name), minio.GetObjectOptions{})
		if err != nil {
			return nil, s.wrap(name, err)
		}
		data, err := io.ReadAll(io.LimitReader(body, maxFile))
		_ = body.Close() // it was only read
		if err == nil || attempt == s3Downloads {
			return data, s.wrap(name, err)
		}
	}
}

// List relies on no order: rclone lists by age, and then repeats entries if objects change between two pages.
func (s *s3Store) List(ctx context.Context, dir string) (Listing, error) {
	ctx, cancel := context.WithTimeout(ctx, s3Timeout)
	defer cancel()
	prefix := strings.TrimPrefix(path.Join(s.prefix, dir)+"/", "/")
	listing := Listing{}
	for object := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if object.Err != nil {
			return nil, s.wrap(dir, object.Err)
		}
		name, isDir := strings.CutSuffix(strings.TrimPrefix(object.Key, prefix), "/")
		switch {
		case name == "": // some tools mark a directory with an empty object
		case isDir:
			listing[name] = Entry{Kind: Directory}
		case listing[name].Kind != Directory: // S3 allows both under one name
			listing[name] = Entry{Kind: RegularFile, Bytes: object.Size}
		}
	}
	if ctx.Err() != nil { // if that happens between two pages, the iterator ends as if it had listed everything
		return nil, s.wrap(dir, ctx.Err())
	}
	return listing, nil
}

func (s *s3Store) Remove(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, s3Timeout)
	defer cancel()
	return s.wrap(name, s.client.RemoveObject(ctx, s.bucket, path.Join(s.prefix, name), minio.RemoveObjectOptions{}))
}

// RemoveDir does nothing, because a prefix ends with its last object.
func (s *s3Store) RemoveDir(context.Context, string) error { return nil }
