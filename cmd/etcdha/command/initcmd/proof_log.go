package initcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
)

// relayLog takes the JSON log of the process that has tested the configuration, and passes each record to this command's
// logger. Lines that are not log records, such as the text of a panic, are printed unchanged.
func relayLog(ctx context.Context, c *cmdline.Call, log string) {
	for line := range strings.Lines(log) {
		var fields map[string]any
		var level slog.Level
		decoder := json.NewDecoder(strings.NewReader(line))
		decoder.UseNumber()
		if decoder.Decode(&fields) != nil || level.UnmarshalText(fmt.Append(nil, fields[slog.LevelKey])) != nil {
			fmt.Fprint(console.Verbatim(c.Stderr), line)
			continue
		}

		var attrs []slog.Attr
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			if !slices.Contains([]string{slog.TimeKey, slog.LevelKey, slog.MessageKey}, key) {
				attrs = append(attrs, slog.Any(key, fields[key]))
			}
		}
		c.Log.LogAttrs(ctx, level, fmt.Sprint(fields[slog.MessageKey]), attrs...)
	}
}
