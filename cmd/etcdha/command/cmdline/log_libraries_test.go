package cmdline

import (
	"log"
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/grpc/grpclog"
	"k8s.io/klog/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestLibrariesLogOnlyAtTheDebugLevel(t *testing.T) {
	t.Setenv("GRPC_GO_LOG_SEVERITY_LEVEL", "")
	t.Setenv("ETCD_CLIENT_DEBUG", "")
	DivertLibraryLogs()
	defer commandLog.Store(nil)

	logAt := func(level slog.Level) string {
		var out strings.Builder
		commandLog.Store(console.NewLog(&out, true, &slog.HandlerOptions{Level: level}))
		log.Print("from net/http")
		klog.Error("from client-go")
		grpclog.Error("from gRPC")
		return out.String()
	}

	expect.Equal(t, "the default log", logAt(slog.LevelInfo), "")
	expect.Contains(t, logAt(slog.LevelDebug), "from net/http", "from client-go", "from gRPC")
}
