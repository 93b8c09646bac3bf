package kubeadm

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestCertificatesAreInTheCertificatesDir(t *testing.T) {
	const pod = `{apiVersion: v1, kind: Pod, metadata: {name: kube-apiserver}, spec: {volumes: [{name: v, hostPath: {path: /mounted}}],
  containers: [{name: kube-apiserver, volumeMounts: [{name: v, mountPath: /in}], command: [kube-apiserver,
  --kubelet-client-certificate=/in/apiserver-kubelet-client.crt, --service-account-signing-key-file=/rotated/sa.key]}]}}`
	for want, host := range map[string]fstest.MapFS{
		PKI:        {},
		"/mounted": {"etc/kubernetes/manifests/kube-apiserver.yaml": {Data: []byte(pod)}},
		"/ssl": {
			KubeletSettings[1:]:                {Data: []byte("authentication: {x509: {clientCAFile: /ssl/ca.crt}}")},
			"ssl/apiserver-kubelet-client.crt": {},
		},
	} {
		if got := Certificates(host); !slices.Contains(got, want+"/apiserver.crt") {
			t.Errorf("got %v, want them in %s", got, want)
		}
	}
}

func TestEndpointHasAPort(t *testing.T) {
	for given, want := range map[string]string{"": "", "api": "api:6443", "api:443": "api:443", "[fd00::1]": "[fd00::1]:6443"} {
		if got, err := Endpoint("controlPlaneEndpoint: '"+given+"'", "6443"); got != want || err != nil {
			t.Errorf("%q: got %q, %v", given, got, err)
		}
	}
}
