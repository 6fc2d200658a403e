package demo

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
	"github.com/quoratedb/quorate/protocol"
)

const (
	certificateLife = 30 * 24 * time.Hour
	demoToken       = "demo"
	demoRule        = "read,write,list:default"
	demoRedisRule   = "read,write,list:redis"
)

// secure gives every node a trust directory under dir, and makes the demo itself an administrator.
func (d *demo) secure(dir string) error {
	root := filepath.Join(dir, "pki")
	ca, err := authority.Open(root) // from an earlier demo in this directory
	if errors.Is(err, fs.ErrNotExist) {
		ca, err = authority.Create(root)
	}
	if err != nil {
		return err
	}
	for i := range d.plans {
		p := &d.plans[i]
		p.trust, err = ca.Issue(authority.Subject{Identity: trust.Identity{Role: trust.Node, Name: p.name}}, certificateLife)
		if err != nil {
			return err
		}
	}
	d.admin, err = ca.Issue(authority.Subject{Identity: trust.Identity{Role: trust.Admin, Name: "admin"}}, certificateLife)
	if err != nil {
		return err
	}
	d.creds, err = connect.NewCredentials(d.admin, "", "")
	return err
}

// createToken makes a token, replacing that of an earlier demo, and returns its secret.
func (d *demo) createToken(ctx context.Context, name string, rules ...string) (string, error) {
	c, err := d.nodes(setupTimeout, d.urls()...).Open()
	if err != nil {
		return "", err
	}
	defer c.Close()
	_ = c.Admin().RevokeToken(ctx, name) // usually there is none
	token, err := c.Admin().CreateToken(ctx, protocol.TokenRequest{Name: name, Allow: rules})
	if err != nil {
		return "", fmt.Errorf("the token %s: %w", name, err)
	}
	return token.Body.Secret, nil
}

// curl returns an example request.
func (d *demo) curl(args ...string) string {
	if d.creds != nil {
		args = append([]string{"--cacert " + shellWord(filepath.Join(d.admin, trust.CAFile)),
			"-H 'Authorization: Bearer " + d.secret + "'"}, args...)
	}
	return term.Command("curl -i", args...)
}

// quorate returns an example command.
func (d *demo) quorate(command string) string {
	args := []string{command, "--addrs " + d.plans[0].api}
	if d.creds != nil {
		args = append([]string{"--trust " + shellWord(d.admin)}, args...)
	}
	return term.Command("quorate", args...)
}

// shellWord returns a path that works when it is pasted into a shell, in any directory.
func shellWord(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	if strings.ContainsAny(path, " \t'\"$&;()*?<>|`") {
		return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
	}
	return path
}
