package backup

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
)

// s3Server serves a memory store as "bucket". Like rclone, it does not list in the order of names, and its pages
// overlap.
type s3Server struct {
	objects *memory
	// before may answer a request in its place, and then returns true.
	before func(w http.ResponseWriter, r *http.Request) bool
}

func (s *s3Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.before != nil && s.before(w, r) {
		return
	}
	key := strings.TrimPrefix(r.URL.Path, "/bucket/")
	w.Header().Set("ETag", `"0"`)
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	w.Header().Set("Content-Type", "application/xml")
	switch {
	case r.Method == http.MethodPut:
		var body io.Reader = r.Body
		if r.Header.Get("X-Amz-Decoded-Content-Length") != "" {
			body = httputil.NewChunkedReader(r.Body)
		}
		data, _ := io.ReadAll(body) // the tests compare what was stored
		_ = s.objects.Put(r.Context(), key, data)
	case r.Method == http.MethodDelete:
		_ = s.objects.Remove(r.Context(), key)
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Query().Has("list-type"):
		s.list(w, r)
	default:
		data, err := s.objects.Get(r.Context(), key)
		if err != nil {
			w.WriteHeader(http.StatusNotFound)
			data = []byte("<Error><Code>NoSuchKey</Code></Error>")
		}
		_, _ = w.Write(data)
	}
}

func (s *s3Server) list(w http.ResponseWriter, r *http.Request) {
	const page = 4
	prefix := r.URL.Query().Get("prefix")
	listing, _ := s.objects.List(r.Context(), strings.TrimSuffix(prefix, "/"))
	names := slices.Sorted(maps.Keys(listing))
	slices.Reverse(names)
	from, _ := strconv.Atoi(r.URL.Query().Get("continuation-token"))
	fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%v</IsTruncated>", from+page < len(names))
	fmt.Fprintf(w, "<NextContinuationToken>%d</NextContinuationToken>", from+page-1)
	for _, name := range names[from:min(from+page, len(names))] {
		if listing[name].Kind == Directory {
			fmt.Fprintf(w, "<CommonPrefixes><Prefix>%s%s/</Prefix></CommonPrefixes>", prefix, name)
		} else {
			fmt.Fprintf(w, "<Contents><Key>%s%s</Key><Size>%d</Size></Contents>", prefix, name, listing[name].Bytes)
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

// open serves s until the test ends, and returns the store that talks to it.
func (s *s3Server) open(t *testing.T) Store {
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	store, err := Open("s3://bucket", awsEnv(t.TempDir(), "AWS_ENDPOINT_URL="+server.URL))
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// awsEnv returns an environment with a home directory, keys, a region and the given NAME=VALUE pairs.
func awsEnv(home string, pairs ...string) func(string) string {
	env := map[string]string{"HOME": home, "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "r"}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	return func(name string) string { return env[name] }
}

// R8: minio-go takes any 404 for an absent object, and a page with status 200 for an empty listing or a success.
func TestAProxysPageIsNoAnswerOfS3(t *testing.T) {
	for name, page := range map[string]http.HandlerFunc{
		"404 as text":        http.NotFound,
		"404 without a body": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) },
		"200 as HTML":        func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html><body>Back soon</body></html>") },
	} {
		s := (&s3Server{before: func(w http.ResponseWriter, r *http.Request) bool { page(w, r); return true }}).open(t)
		_, getErr := s.Get(t.Context(), "d/f")
		_, listErr := s.List(t.Context(), "d")
		errs := map[string]error{
			"Get":    getErr,
			"List":   listErr,
			"Put":    s.Put(t.Context(), "d/f", []byte("x")),
			"Remove": s.Remove(t.Context(), "d/f"),
		}
		for call, err := range errs {
			if !errors.Is(err, errNotS3) || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: %s returned %v, want errNotS3 and not fs.ErrNotExist", name, call, err)
			}
		}
	}
	if _, err := (&s3Server{objects: newMemory()}).open(t).Get(t.Context(), "d/f"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("S3's own 404 became %v", err)
	}
}

// A backup that is listed twice must not count as two, and the last one listed is not the newest.
func TestPruneWithListingsInAnyOrder(t *testing.T) {
	objects := writeChain(t, 9)
	s := (&s3Server{objects: objects}).open(t)
	removed, err := (&Job{Store: s, Note: t.Logf}).Prune(t.Context(), 6, 0)
	if want := []string{idOfDay(1), idOfDay(2), idOfDay(3)}; err != nil || !slices.Equal(removed, want) {
		t.Errorf("removed %v, want %v; %v", removed, want, err)
	}
	wantIntact(t, "after the prune", objects, 4, 9)
}

// cancelOnClose calls cancel when the client has read all of a response.
type cancelOnClose struct {
	io.Reader
	cancel func()
}

func (c cancelOnClose) Close() error { c.cancel(); return nil }

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// R8: minio-go's iterator ends without an error if the context ends between two pages.
func TestAListingThatEndsBetweenPagesIsAnError(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	server := &s3Server{objects: writeChain(t, 9)}
	client, err := minio.New("s3.invalid", &minio.Options{
		Region: "r",
		Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
			recorder := httptest.NewRecorder()
			server.ServeHTTP(recorder, r)
			res := recorder.Result()
			res.Body = cancelOnClose{res.Body, cancel}
			return res, nil
		}),
	})
	if err != nil {
		t.Fatal(err)
	}
	if listing, err := (&s3Store{client: client, bucket: "bucket"}).List(ctx, ""); !errors.Is(err, context.Canceled) {
		t.Errorf("got %d of 9 entries, and the error %v", len(listing), err)
	}
}

// Above 16 MiB, or without a length, minio-go would upload in parts. It then drops conditions, and takes a source that
// breaks off for a complete one.
func TestAnUploadIsOneRequestWithLengthAndChecksum(t *testing.T) {
	var requests atomic.Int32
	data := bytes.Repeat([]byte("x"), 17<<20)
	server := &s3Server{objects: newMemory(), before: func(_ http.ResponseWriter, r *http.Request) bool {
		requests.Add(1)
		if r.URL.RawQuery != "" || r.ContentLength < int64(len(data)) || r.Header.Get("Content-Md5") == "" {
			t.Errorf("%s %v has the length %d and the headers %v", r.Method, r.URL, r.ContentLength, r.Header)
		}
		return false
	}}
	err := server.open(t).Put(t.Context(), "d/f", data)
	stored, _ := server.objects.Get(t.Context(), "d/f")
	if err != nil || requests.Load() != 1 || !bytes.Equal(stored, data) {
		t.Errorf("%d requests stored %d bytes; %v", requests.Load(), len(stored), err)
	}
}

func TestADownloadThatBreaksOff(t *testing.T) {
	var breaks atomic.Int32
	server := &s3Server{objects: newMemory(), before: func(w http.ResponseWriter, _ *http.Request) bool {
		if breaks.Add(-1) < 0 {
			return false
		}
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Length", "5")
		fmt.Fprint(w, "wh")
		return true
	}}
	_ = server.objects.Put(t.Context(), "d/f", []byte("whole"))
	s := server.open(t)
	breaks.Store(1)
	if data, err := s.Get(t.Context(), "d/f"); err != nil || string(data) != "whole" {
		t.Errorf("after one break: %q, %v", data, err)
	}
	breaks.Store(s3Downloads)
	if data, err := s.Get(t.Context(), "d/f"); err == nil {
		t.Errorf("%q passed for the file", data)
	}
}

func TestPrivateCA(t *testing.T) {
	server := httptest.NewUnstartedServer(&s3Server{objects: newMemory()})
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // refused handshakes
	server.StartTLS()
	defer server.Close()
	for name, c := range map[string]struct {
		env, config string // HOME and URL are replaced in both
		fails       string
	}{
		"no setting":          {env: "AWS_ENDPOINT_URL=URL", fails: "AWS_CA_BUNDLE"},
		"AWS_CA_BUNDLE":       {env: "AWS_ENDPOINT_URL=URL AWS_CA_BUNDLE=HOME/ca.pem"},
		"REQUESTS_CA_BUNDLE":  {env: "AWS_ENDPOINT_URL=URL REQUESTS_CA_BUNDLE=HOME/ca.pem"},
		"the default profile": {config: "[default]\nca_bundle = ~/ca.pem\nendpoint_url = URL"},
		"a named profile": {
			env:    "AWS_PROFILE=p",
			config: "[default]\nca_bundle = none\n[profile p]\nca_bundle = HOME/ca.pem\nendpoint_url = URL",
		},
		"the environment wins": {
			env:    "AWS_CA_BUNDLE=HOME/ca.pem AWS_ENDPOINT_URL_S3=URL",
			config: "[default]\nca_bundle = none\nendpoint_url = none",
		},
		"a section for services": {config: "[default]\nca_bundle = ~/ca.pem\nservices = s\n[services s]\ns3 =\n  endpoint_url = URL"},
		"another config file": {
			env:    "AWS_CONFIG_FILE=HOME/none AWS_ENDPOINT_URL=URL",
			config: "[default]\nca_bundle = ~/ca.pem",
			fails:  "AWS_CA_BUNDLE",
		},
		"a missing bundle":     {env: "AWS_ENDPOINT_URL=URL AWS_CA_BUNDLE=HOME/none", fails: "the CA bundle"},
		"a bundle without PEM": {env: "AWS_ENDPOINT_URL=URL AWS_CA_BUNDLE=HOME/.aws/config", fails: "no certificate"},
		"an unknown profile":   {env: "AWS_PROFILE=p AWS_ACCESS_KEY_ID=", fails: `profile "p"`},
	} {
		home := Dir(t.TempDir())
		fill := strings.NewReplacer("=HOME", "="+string(home), "= HOME", "= "+string(home), "=URL", "="+server.URL,
			"= URL", "= "+server.URL).Replace
		certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
		err := errors.Join(
			os.Mkdir(filepath.Join(string(home), ".aws"), 0o700),
			os.WriteFile(home.path(".aws/config"), []byte(fill(c.config)+"\n"), 0o600),
			os.WriteFile(home.path("ca.pem"), certificate, 0o600))
		if err != nil {
			t.Fatal(err)
		}
		s, err := Open("s3://bucket", awsEnv(string(home), strings.Fields(fill(c.env))...))
		if err == nil {
			_, err = s.List(t.Context(), "")
		}
		if (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s: got %v, want %q", name, err, c.fails)
		}
	}
}
