package browsertest

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

var (
	rewrite = flag.Bool("rewrite", false, "take the pictures in docs/ again")
	views   = flag.String("views", "", "a directory for pictures of every view, to look at after a change")
	binary  = flag.String("quorate", "", "the binary to test (default: build it)")
)

// patience bounds every wait. Only a failing test waits that long.
const patience = 2 * time.Minute

var browser context.Context

func TestMain(m *testing.M) {
	flag.Parse()
	if err := run(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(m *testing.M) error {
	dir, err := os.MkdirTemp("", "browsertest")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if *binary == "" {
		*binary = filepath.Join(dir, "quorate")
		if out, err := exec.Command("go", "build", "-C", "../../..", "-o", *binary, "./cmd/quorate").CombinedOutput(); err != nil {
			return fmt.Errorf("go build: %w\n%s", err, out)
		}
	}
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.NoSandbox, chromedp.DisableGPU, chromedp.IgnoreCertErrors, chromedp.StartTimeout(patience),
		chromedp.UserDataDir(filepath.Join(dir, "profile")),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-lcd-text", true))...)
	defer cancel()
	browser, cancel = chromedp.NewContext(ctx)
	defer cancel()
	if err := chromedp.Do(browser); err != nil {
		return fmt.Errorf("starting Chromium: %w", err)
	}
	m.Run() // the test binary exits with its result
	return nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(ok func() bool) bool {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(patience); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// transcript collects text from several goroutines.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *transcript) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *transcript) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// demo is a running "quorate demo".
type demo struct {
	t      *testing.T
	port   int
	dir    string // with a data directory for each node
	output transcript
	base   string // of its own console
}

func startDemo(t *testing.T, args ...string) *demo {
	d := &demo{t: t, port: freePorts(t), dir: t.TempDir()}
	cmd := exec.Command(*binary, append([]string{"demo", "--api-port", strconv.Itoa(d.port), "--dir", d.dir}, args...)...)
	cmd.Stdout, cmd.Stderr = &d.output, &d.output
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		if _ = cmd.Wait(); t.Failed() {
			t.Log(d.output.String())
		}
	})
	d.base = d.printed(`(http://\S+)/console/`)
	return d
}

// freePorts returns the first of 50 free ports, below the ephemeral ones.
func freePorts(t *testing.T) int {
	taken := func(first int) bool {
		for port := first; port < first+50; port++ {
			l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
			if err != nil {
				return true
			}
			l.Close()
		}
		return false
	}
	for _, i := range rand.Perm(20) {
		if first := 27000 + 50*i; !taken(first) {
			return first
		}
	}
	t.Fatal("no free ports")
	return 0
}

// printed waits for the demo to print a pattern, and returns its group.
func (d *demo) printed(pattern string) string {
	d.t.Helper()
	re := regexp.MustCompile(pattern)
	if !eventually(func() bool { return re.MatchString(d.output.String()) }) {
		d.t.Fatalf("the demo did not print %s", pattern)
	}
	return re.FindStringSubmatch(d.output.String())[1]
}

// node returns the API address of a node, counting from 1.
func (d *demo) node(i int) string { return "127.0.0.1:" + strconv.Itoa(d.port+10*(i-1)) }

// serve runs node i, which the demo must not be running, with flags that the demo does not offer. It returns a
// function that kills the node.
func (d *demo) serve(i int, flags ...string) (kill func()) {
	name := "n" + strconv.Itoa(i)
	address := func(node, offset int) string { return "127.0.0.1:" + strconv.Itoa(d.port+10*(node-1)+offset) }
	args := []string{"serve", "--name", name, "--data", filepath.Join(d.dir, name),
		"--api", d.node(i), "--gossip", address(i, 1), "--peer", address(i, 2), "--join", address(1, 1)}
	cmd := exec.Command(*binary, append(args, flags...)...)
	cmd.Stdout, cmd.Stderr = &d.output, &d.output
	check(d.t, cmd.Start())
	kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it reports the signal
	})
	d.t.Cleanup(kill)
	return kill
}

// send repeats a request until it succeeds.
func (d *demo) send(method, url, body string) {
	d.t.Helper()
	var last any
	if !eventually(func() bool {
		req, err := http.NewRequest(method, url, strings.NewReader(body))
		check(d.t, err)
		resp, err := http.DefaultClient.Do(req)
		last = err
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		last = string(text)
		return resp.StatusCode < 300
	}) {
		d.t.Fatalf("%s %s never succeeded; last answer: %v", method, url, last)
	}
}

// page is a tab of the browser.
type page struct {
	t   *testing.T
	ctx context.Context
}

// open fails the test if the page logs anything, except that requests failed for one of the given reasons.
func open(t *testing.T, url string, reasons ...string) *page {
	ctx, cancel := chromedp.NewContext(browser)
	p := &page{t, ctx}
	p.do(chromedp.EmulateViewport(1280, 800))
	messages := chromedp.Console(ctx)
	var logged transcript
	var reading sync.WaitGroup
	reading.Go(func() {
		for m, err := range messages {
			expected := m.Source == "network" && slices.ContainsFunc(reasons, func(r string) bool { return strings.Contains(m.Text, r) })
			if err == nil && !expected {
				fmt.Fprintf(&logged, "%s:%d: %v\n", m.URL, m.Line, m)
			}
		}
	})
	t.Cleanup(func() {
		cancel()
		reading.Wait()
		if logged.String() != "" {
			t.Errorf("the browser's console has:\n%s", logged.String())
		}
	})
	p.do(chromedp.Navigate(url))
	return p
}

func (p *page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	check(p.t, chromedp.Do(p.ctx, steps...))
}

// eval returns the value of an expression, in which $ and $$ select elements.
func eval[T any](p *page, expression string) (T, error) {
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	return chromedp.Run(ctx,
		chromedp.Evaluate[T](`(async ($, $$) => `+expression+
			`)((s) => document.querySelector(s), (s) => [...document.querySelectorAll(s)])`, chromedp.EvalAwaitPromise))
}

// await waits until an expression is true. One that throws, as during a reload, is not true yet.
func (p *page) await(expression string) {
	p.t.Helper()
	var err error
	if !eventually(func() (ok bool) {
		ok, err = eval[bool](p, "Boolean("+expression+")")
		return ok
	}) {
		text, _ := eval[string](p, "document.body.innerText")
		p.t.Fatalf("never true: %s (%v)\n%s", expression, err, text)
	}
}

// says waits until the visible text of an element matches a regular expression.
func (p *page) says(selector, pattern string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`$(%q).checkVisibility() && new RegExp(%q, "s").test($(%q).innerText)`, selector, pattern, selector))
}

// tabTo presses Tab until an element has the focus.
func (p *page) tabTo(selector string) {
	p.t.Helper()
	p.await(fmt.Sprintf("$(%q).checkVisibility()", selector))
	for range 200 {
		if there, _ := eval[bool](p, fmt.Sprintf("document.activeElement.matches(%q)", selector)); there {
			return
		}
		p.do(chromedp.KeyEvent("\t"))
	}
	p.t.Fatalf("Tab does not reach %s", selector)
}

// press activates a button or link by keyboard alone.
func (p *page) press(selector string) {
	p.t.Helper()
	p.tabTo(selector)
	p.do(chromedp.KeyEvent("\r"))
}

// look checks that the page fits a desktop and a phone, and takes the pictures that were asked for. inDocs
// is the view that the README shows, if any.
func (p *page) look(name, inDocs string) {
	p.t.Helper()
	for _, device := range []struct {
		name          string
		width, height int64
	}{{"phone", 360, 740}, {"desktop", 1280, 830}} {
		p.do(chromedp.EmulateViewport(device.width, device.height))
		p.await(fmt.Sprintf("innerWidth === %d && document.documentElement.scrollWidth <= innerWidth", device.width))
		for _, theme := range []string{"dark", "light"} {
			_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia,
				emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: theme}}})
			check(p.t, err)
			p.await(fmt.Sprintf(`(parseInt(getComputedStyle(document.body).backgroundColor.slice(4)) < 128) === %t`, theme == "dark"))
			view := device.name + "-" + theme
			if *views != "" {
				p.picture(filepath.Join(*views, name+"-"+view+".png"), chromedp.FullScreenshot(100))
			}
			if *rewrite && view == inDocs {
				p.picture("../../../docs/console-"+name+".png", chromedp.CaptureScreenshot())
			}
		}
	}
}

func (p *page) picture(path string, shoot chromedp.Action[[]byte]) {
	_, err := eval[bool](p,
		"(document.activeElement.blur(), scrollTo(0, 0), new Promise((done) => requestAnimationFrame(() => done(true))))")
	check(p.t, err)
	shot, err := chromedp.Run(p.ctx, shoot)
	check(p.t, err)
	check(p.t, os.WriteFile(path, shot, 0o644))
}
