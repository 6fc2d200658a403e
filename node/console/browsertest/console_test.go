package browsertest

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"os/exec"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

func (p *page) healthy(nodes int) {
	p.t.Helper()
	p.says("#verdict.good", fmt.Sprintf("All %d nodes are serving", nodes))
	p.await(fmt.Sprintf(`$$("#ring .track.good .full").length === %d && !$("#ring .danger")`, nodes))
}

// retry returns an expression that is never true. If a part of the key browser shows an error, because a busy
// machine has let a read time out, it loads that part again, as a user would.
func retry(part string) string {
	again := `dispatchEvent(new Event("hashchange"))`
	if part == "#list" {
		again = `$("#bucket").value ? $("#search").requestSubmit() : ` + again
	}
	return fmt.Sprintf(`$$("%s p.bad, %[1]s p .warn").forEach((problem) => (problem.remove(), %s))`, part, again)
}

// openKey chooses a key from the list.
func (p *page) openKey(key string) {
	p.t.Helper()
	link := fmt.Sprintf(`#list a[href$="/%s"]`, base64.RawURLEncoding.EncodeToString([]byte(key)))
	p.await(fmt.Sprintf(`$(%q) || %s`, link, retry("#list")))
	p.press(link)
	p.await(fmt.Sprintf(`$("#key pre") && $("#key h2").textContent === $(%q).textContent || %s`, link, retry("#key")))
}

func button(label string) string { return fmt.Sprintf("button[aria-label=%q]", label) }

// The faults are made by keyboard alone. The first hits the node from which the demo gets the page's data.
func TestFaultsShowAtFirstSight(t *testing.T) {
	d := startDemo(t, "--isolation")
	d.send("POST", "http://"+d.node(1)+"/v1/buckets", `{"name":"locks","mode":"strong"}`)
	p := open(t, d.base+"/console/")
	p.healthy(5)
	p.await(`$$("#ring .primary").length === 5 && $$("#nodes td.safe").every((c) => c.innerText === "yes")`)
	p.says("#rate .figure", `^[1-9]`)
	p.says("#latency", `\d [µm]?s.*p50.*\d [µm]?s.*p99.*\d [µm]?s.*p99\.9`)
	p.says("#hot", "demo-hot")
	p.tabTo("#ring")
	p.do(chromedp.KeyEvent(kb.End), chromedp.KeyEvent(kb.ArrowLeft))
	p.says("#partition", `^Partition 254: n\d.*, n\d.*, n\d`)
	p.do(chromedp.KeyEvent(kb.Escape))
	if *rewrite {
		p.await(`$("#rate .line").getBBox().width > 150`) // fill the charts
	}
	p.look("healthy", "")

	p.press(button("Kill n1"))
	p.says("#verdict.bad", `n1 is down.*\d+ of 256 partitions are short of a replica`)
	p.await(`$("#ring .track.bad[data-node=n1]").getBoundingClientRect().bottom < innerHeight && $("#ring .danger.degraded")`)
	p.says("#nodes [data-node=n2] .safe", `^no.*partitions at stake`)
	p.says("#source", `^as n[2-5] saw it`)
	p.says("#work", `Hints\s+\d+ to deliver`)
	p.await(`document.activeElement.ariaLabel === "Restart n1"`) // refreshes keep the focus
	p.await(`!$("#ring .danger.bad") && $("#rate h2").innerText.includes("4 of 5")`)
	p.look("ring", "desktop-light")
	p.press(button("Restart n1"))
	p.healthy(5)

	for _, c := range []struct{ fault, node, doing, cure string }{
		{"Pause", "n2", "paused", "Resume"},
		{"Cut off", "n3", "cut off", "Reconnect"},
	} {
		p.press(button(c.fault + " " + c.node))
		p.says("#nodes [data-node="+c.node+"] .state", "(not answering|down).*"+c.doing)
		p.says("#verdict:not(.good)", c.node)
		p.press(button(c.cure + " " + c.node))
		p.healthy(5)
	}

	d.send("POST", "http://"+d.node(1)+"/v1/operations/moves:pause", "")
	d.send("POST", "http://"+d.node(1)+"/v1/nodes/n5:drain", "")
	p.says("#work", `Drain n5\s+\d+ replicas left · paused`)
	p.look("drain", "")
}

func TestANodesOwnConsole(t *testing.T) {
	d := startDemo(t, "--nodes", "3")
	n1 := "http://" + d.node(1)
	const markup = `<img src=x onerror="window.ran=1"><script>window.ran=1</script>`
	d.send("PUT", n1+"/keys/"+url.PathEscape("x"+markup)+"?w=3&sloppy=false", markup)
	d.send("PUT", n1+"/keys/x%FF%00?w=3&sloppy=false", "\x00\x01\xfe")
	d.send("POST", n1+"/v1/buckets", `{"name":"locks","mode":"strong"}`)
	d.send("PUT", n1+"/v1/kv/locks/job", "mine")
	p := open(t, n1+"/console/", "ERR_CONNECTION", "ERR_EMPTY_RESPONSE", "status of 503", "status of 504")
	p.healthy(3)
	p.await(`!$("#nodes button")`)

	// The demo writes this key.
	p.await(`(await (await fetch("/v1/inspect/default/cart:alice")).json()).replicas.every((r) => r.dots.length === 2)`)
	p.press("#to-keys")
	p.openKey("cart:alice")
	p.says("#key", `2 siblings.*"olives".*"salt".*Replicas.*n\d.*n\d.*n\d`)
	p.await(`(([a, b]) => a.top === b.top && a.right <= b.left)($$("#key .value").map((v) => v.getBoundingClientRect()))`)
	p.await(`$$("#key mark").some((m) => m.innerText.includes("salt")) && !$$("#key mark").some((m) => m.innerText.includes("bread"))`)
	p.look("keys", "desktop-dark")

	p.tabTo("#prefix")
	p.do(chromedp.KeyEvent("x\r"))
	p.openKey("x\xff\x00")
	p.says("#key", `^x\\xff\\x00.*00 01 fe`)
	p.openKey("x" + markup)
	p.await(fmt.Sprintf(`$("#key h2").innerText === "x" + %[1]q && `+
		`$("#key pre").innerText.trim() === %[1]q && !window.ran && !$("main img, main script")`, markup))

	p.await(`(location.hash = "#keys/locks/am9i")`)
	p.await(`$("#key pre")?.innerText.trim() === "mine" || ` + retry("#key"))
	p.says("#key", `bucket locks.*Replicas.*present\s+\d+\.\d+\.\d+`)

	p.press("#to-overview")
	if !eventually(func() bool {
		return exec.Command(*binary, "backup", "create", t.TempDir(), "--addrs", d.node(2)).Run() == nil
	}) {
		t.Fatal("no backup succeeded")
	}
	p.says("#work", `Backup.*bucket \w+, partition \d+ of 256`)
	d.send("POST", d.base+"/demo/nodes/n1/kill", "")
	p.says("#verdict.bad", `n1, which serves this page, does not answer.*The page shows the state of \d\d:`)
	p.await(`$("#overview.stale")`)
	p.look("unreachable", "")
	p.press(fmt.Sprintf(`#verdict a[href*=%q]`, d.node(2)))
	p.says("#verdict.bad", "n1 is down")

	d.send("POST", d.base+"/demo/nodes/n3/kill", "")
	p.says("#verdict.bad", "n1 and n3 are down.*256 of 256 partitions are below quorum")
	p.await(`$("#ring .danger.below_quorum") && $("#errors .codes .bad")`)
	p.look("outage", "")
}

func TestATokenIsAskedFor(t *testing.T) {
	d := startDemo(t, "--nodes", "1", "--secure")
	admin, application := d.printed(`token: (\S+)\n`), d.printed(`Bearer (\S+)'`)
	for _, base := range []string{"https://" + d.node(1), d.base} {
		p := open(t, base+"/console/", "401", "403")
		signIn := func(secret string) {
			p.tabTo("#token")
			p.do(chromedp.KeyEvent(secret + "\r"))
		}
		p.says("#verdict", "This cluster needs a token")
		p.look("token", "")
		p.await(`(await fetch("/demo/nodes/n1/kill", {method: "POST"})).status >= 401`)
		signIn("wrong")
		p.says("#verdict", "The token was not accepted")
		signIn(application)
		p.says("#verdict", "The token may not see the cluster")
		signIn(admin)
		p.says("#verdict.good", "n1 is serving")
		p.await(`$("#hot").innerText && !$("#hot").innerText.includes("admin")`)
		p.press("#sign-out")
		p.says("#verdict", "This cluster needs a token")
	}
}
