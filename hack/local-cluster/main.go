// Command localkube is the entry point of every Go program of the local cluster.
// It contains this project's programs (volumes, forward, kstatus). Kubernetes,
// etcd and CoreDNS are prebuilt binaries (prebuilt.go) or, with the build tag
// "kubernetes", linked in (linked.go).
package main

import (
	"os"
	"path/filepath"

	"katazuke.dev/local-cluster/forward"
	"katazuke.dev/local-cluster/kstatus"
	"katazuke.dev/local-cluster/volumes"
)

// The Kubernetes components look at os.Args[0], so the name of the program to
// run may come from the file's name (a symbolic link) or from the first argument.
func program() string {
	name := filepath.Base(os.Args[0])
	if name == "localkube" && len(os.Args) > 1 {
		name = os.Args[1]
		os.Args = os.Args[1:]
	}
	return name
}

func main() {
	switch name := program(); name {
	case "volume-provisioner":
		volumes.Provisioner()
	case "volume-node":
		volumes.Node()
	case "forward":
		forward.Main()
	case "kstatus":
		kstatus.Main()
	default:
		runUpstream(name)
	}
}
