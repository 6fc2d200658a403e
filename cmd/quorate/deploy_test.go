package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/cmd/quorate/internal/conf"
	"github.com/quoratedb/quorate/internal/buildinfo"
)

func TestDeployFilesUseSettingsThatExist(t *testing.T) {
	known := []string{"--config"}
	for _, k := range conf.Keys() {
		known = append(known, k.Name, k.Env, "--"+k.Name)
	}
	setting := regexp.MustCompile(`(?m)(QUORATE_\w+)|(?:serve|-) (--[a-z-]+)|^#([a-z-]+):`)
	for _, file := range []string{"Dockerfile", "compose.yaml", "kubernetes/quorate.yaml", "systemd/quorate.service",
		"systemd/quorate.yaml"} {
		text, err := os.ReadFile("../../deploy/" + file)
		found := setting.FindAllStringSubmatch(string(text), -1)
		if len(found) == 0 {
			t.Errorf("no settings in %s: %v", file, err)
		}
		for _, m := range found {
			if name := m[1] + m[2] + m[3]; !slices.Contains(known, name) {
				t.Errorf("%s uses %s, which is no setting", file, name)
			}
		}
		if strings.HasPrefix(file, "kubernetes") && !strings.Contains(string(text), "image: quorate:"+buildinfo.Version+"\n") {
			t.Errorf("the image in %s is not version %s", file, buildinfo.Version)
		}
	}
	if r := invoke(t, "", nil, "config", "check", "../../deploy/systemd/quorate.yaml"); r.code != exitOK {
		t.Errorf("the systemd example configuration does not pass config check: %+v", r)
	}
}
