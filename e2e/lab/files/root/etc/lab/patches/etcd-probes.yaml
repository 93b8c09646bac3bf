spec: {containers: [{name: etcd, readinessProbe: {periodSeconds: 15}}]}
