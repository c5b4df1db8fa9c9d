// flannel, for `cargo lab up --pod-network flannel`. The lab builds flannel's main.go with only the VXLAN backend,
// from a copy that `go mod tidy` does not see. After a change of the version, complete this file and go.sum with
// `GOFLAGS=-mod=mod cargo lab up --pod-network flannel`.
module ferrolb.io/tests/flannel

go 1.27.0

require github.com/flannel-io/flannel v0.29.0

require (
	github.com/coreos/go-systemd/v22 v22.8.0 // indirect
	github.com/coreos/pkg v0.0.0-20240122114842-bbd7aa9bf6fb // indirect
	github.com/joho/godotenv v1.5.1 // indirect
	k8s.io/klog/v2 v2.140.0 // indirect
)
