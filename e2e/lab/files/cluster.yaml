kind: ClusterConfiguration
networking:
  serviceSubnet: 203.0.113.0/24
# The lab does not have CoreDNS.
dns:
  disabled: true
# RSA keys take seconds of CPU for each node.
encryptionAlgorithm: ECDSA-P256
# Longer elections and leases, because many nodes share few cores.
etcd:
  local:
    extraArgs:
      - {name: heartbeat-interval, value: "300"}
      - {name: election-timeout, value: "3000"}
controllerManager:
  extraArgs: &leases
    - {name: leader-elect-lease-duration, value: 40s}
    - {name: leader-elect-renew-deadline, value: 30s}
    - {name: leader-elect-retry-period, value: 4s}
scheduler:
  extraArgs: *leases
