package web

import "testing"

// The console's rates and latencies must cover every route with which an application uses keys.
func TestDataOperations(t *testing.T) {
	for _, label := range []Label{LabelGet, labelHead, LabelPut, LabelDelete, LabelList, LabelMultiGet, LabelBatch,
		LabelCounter, LabelExpire} {
		if !labels[label].Data {
			t.Errorf("%s is left out", labels[label].Name)
		}
	}
	for _, label := range []Label{LabelOther, LabelBuckets, LabelBackup, LabelWatch, LabelProbe, LabelMetrics} {
		if labels[label].Data {
			t.Errorf("%s is counted", labels[label].Name)
		}
	}
}
