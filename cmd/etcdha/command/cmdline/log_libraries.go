package cmdline

import (
	"context"
	"io"
	"log/slog"
	"os"
	"sync/atomic"

	"google.golang.org/grpc/grpclog"
	"k8s.io/klog/v2"
)

// commandLog is the log of the running command, or nil before a command runs.
var commandLog atomic.Pointer[slog.Logger]

// DivertLibraryLogs turns the logs of gRPC, client-go and the standard library into debug lines of the command. By default,
// each library writes to stderr in a format of its own. Its failures also reach etcdha as errors, which the command reports.
//
// Call DivertLibraryLogs before any of these libraries is used.
func DivertLibraryLogs() {
	log := slog.New(libraryHandler{})
	slog.SetDefault(log) // also diverts package log, which net/http uses
	klog.SetSlogLogger(log)

	wantsGRPCLog := os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") != "" || os.Getenv("ETCD_CLIENT_DEBUG") != ""
	if !wantsGRPCLog {
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, slog.NewLogLogger(log.Handler(), slog.LevelError).Writer()))
	}
}

// libraryHandler passes records to commandLog, at the debug level. It drops a library's own debug records, which can contain the
// bodies of requests.
type libraryHandler struct{}

func (libraryHandler) Enabled(ctx context.Context, level slog.Level) bool {
	log := commandLog.Load()
	return level >= slog.LevelInfo && log != nil && log.Enabled(ctx, slog.LevelDebug)
}

func (h libraryHandler) WithAttrs([]slog.Attr) slog.Handler { return h }

func (h libraryHandler) WithGroup(string) slog.Handler { return h }

func (h libraryHandler) Handle(ctx context.Context, r slog.Record) error {
	if !h.Enabled(ctx, r.Level) { // logr does not ask before it logs an error
		return nil
	}
	r.Level = slog.LevelDebug
	return commandLog.Load().Handler().Handle(ctx, r)
}
