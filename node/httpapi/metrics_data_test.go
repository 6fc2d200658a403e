package httpapi

import "testing"

// The console's rates and latencies must cover every route with which an application uses keys.
func TestDataOperations(t *testing.T) {
	for _, o := range []op{opGet, opPut, opDelete, opList, opMultiGet, opBatch, opCounter, opExpire} {
		if !o.isData() {
			t.Errorf("%s is left out", opNames[o])
		}
	}
	for _, o := range []op{opOther, opBuckets, opBackup, opWatch, opProbe, opMetrics} {
		if o.isData() {
			t.Errorf("%s is counted", opNames[o])
		}
	}
}
