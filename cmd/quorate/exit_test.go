package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAnUnreadableAnswerLeavesAWriteUnknown(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<html>")
	}))
	defer server.Close()

	write := invoke(t, "", nil, "counter", "add", "k", "--addrs", server.URL)
	if write.code != exitUnknown || !strings.Contains(write.err, "may or may not have happened") {
		t.Errorf("the write exits with %d: %s", write.code, write.err)
	}
	read := invoke(t, "", nil, "counter", "get", "k", "--addrs", server.URL)
	if read.code != exitOther {
		t.Errorf("the read exits with %d: %s", read.code, read.err)
	}
}
