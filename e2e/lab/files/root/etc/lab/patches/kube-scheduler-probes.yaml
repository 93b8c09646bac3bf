spec: {containers: [{name: kube-scheduler, readinessProbe: {periodSeconds: 15}}]}
