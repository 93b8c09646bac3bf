// Package option has the flags that several commands share, and opens what these flags refer to: a [Connection] to etcd, a
// [Store], the [Source] of a restore, a [Moment] in its history, and the output [Format]. A command embeds an option as a field,
// and appends the option's flags to its own. [Settings] fill in the options from the configuration file.
//
// A suggested next command repeats the flags of the current command; see [AddTypedFlags].
package option
