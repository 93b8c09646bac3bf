package duration

import "time"

// MaxSkew is how far the clocks of two hosts may differ before one of them counts as wrong.
const MaxSkew = 5 * time.Minute

// IsFuture reports whether a timestamp is more than [MaxSkew] in the future. The margin allows for the clock of another host.
func IsFuture(date, now time.Time) bool { return date.After(now.Add(MaxSkew)) }
