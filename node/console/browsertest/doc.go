// Package browsertest tests the console in Chromium, against real nodes. It is a module of its own, so that
// the main module needs neither chromedp nor a browser.
//
//	cd node/console/browsertest && go test .             # needs chromium in the PATH
//	cd node/console/browsertest && go test . -rewrite    # also takes the pictures in docs/
package browsertest
