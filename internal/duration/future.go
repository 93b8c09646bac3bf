package duration

import "time"

// MaxSkew is how far the clocks of two hosts may differ before one of them counts as wrong.
const MaxSkew = 5 * time.Minute

// IsFuture reports whether a date that another host may have written is more than [MaxSkew] after now.
func IsFuture(date, now time.Time) bool { return date.After(now.Add(MaxSkew)) }
