package step

// RowCost is the pacer's surcharge in bytes for each record read, merged or dropped in the background,
// since small records cost much more than their size suggests. At half this value, moves at the pacer's
// floor more than doubled the clients' p99.
const RowCost = 2 << 10
