package e2e

import (
	"crypto/tls"
	"io"
	"net/http"
	"os"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

// cmdKubeAPI stands in for the port of a kube-apiserver that is always ready. Its only object is kubeadm's ConfigMap, in a file.
func cmdKubeAPI(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: kubeapi CERT KEY CONFIGMAP")
	}

	pair, err := tls.LoadX509KeyPair(ts.MkAbs(args[0]), ts.MkAbs(args[1]))
	ts.Check(err)
	listener, err := tls.Listen("tcp", "127.0.0.1:6443", &tls.Config{Certificates: []tls.Certificate{pair}})
	ts.Check(err)

	const path = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
	file, mux := ts.MkAbs(args[2]), http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "[+]etcd ok\n") })
	mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, file) })
	mux.HandleFunc("PUT "+path, func(w http.ResponseWriter, r *http.Request) {
		object, err := io.ReadAll(r.Body)
		if err != nil || os.WriteFile(file, object, 0o600) != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
		_, _ = w.Write(object)
	})

	server := &http.Server{Handler: mux, ReadHeaderTimeout: e2etest.AnswerTime}
	ts.Defer(func() { _ = server.Close() })
	go func() { _ = server.Serve(listener) }()
}
