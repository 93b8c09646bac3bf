apiVersion: v2
name: etcdha
description: Scheduled and verified backups of etcd, by a daemon or by CronJobs.
type: application
version: 0.1.0
appVersion: "0.1.0"
kubeVersion: ">=1.29.0-0"
home: https://github.com/etcdha/etcdha
sources: [https://github.com/etcdha/etcdha]
keywords: [etcd, backup, kubernetes]
