spec: {containers: [{name: kube-apiserver, readinessProbe: {periodSeconds: 15}}]}
