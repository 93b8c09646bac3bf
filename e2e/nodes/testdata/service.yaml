# One Service for the S3 server and the name server on w1. It has the address that kubelet gives to pods as cluster DNS.
apiVersion: v1
kind: Service
metadata: {name: minio}
spec:
  clusterIP: 203.0.113.10
  ports: [{name: s3, port: 9000}, {name: dns, port: 53, protocol: UDP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: minio, labels: {kubernetes.io/service-name: minio}}
addressType: IPv4
ports: [{name: s3, port: 9000}, {name: dns, port: 53, protocol: UDP}]
endpoints: [{addresses: [192.0.2.11]}]
