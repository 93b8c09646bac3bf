# Without this file, crictl prints a warning, which kubeadm takes for its answer.
timeout: 60
