// Command flux-apply applies manifests as Flux's kustomize-controller does, with
// Flux's own library. It reads YAML from standard input, applies it, waits until
// every object is healthy and prints one line per object with the action taken.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/fluxcd/cli-utils/pkg/kstatus/polling"
	"github.com/fluxcd/pkg/ssa"
	"github.com/fluxcd/pkg/ssa/normalize"
	"github.com/fluxcd/pkg/ssa/utils"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const healthTimeout = 5 * time.Minute

func newManager() (*ssa.ResourceManager, error) {
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		return nil, fmt.Errorf("load KUBECONFIG: %w", err)
	}
	// Like Flux, rely on the API server's priority and fairness.
	config.QPS = -1
	kube, err := client.New(config, client.Options{})
	if err != nil {
		return nil, fmt.Errorf("create the client: %w", err)
	}
	poller := polling.NewStatusPoller(kube, kube.RESTMapper(), polling.Options{})
	owner := ssa.Owner{Field: "kustomize-controller", Group: "kustomize.toolkit.fluxcd.io"}
	return ssa.NewResourceManager(kube, poller, owner), nil
}

func run() error {
	objects, err := utils.ReadObjects(os.Stdin)
	if err != nil {
		return fmt.Errorf("read the manifests: %w", err)
	}
	if err := normalize.UnstructuredList(objects); err != nil {
		return fmt.Errorf("normalize the manifests: %w", err)
	}
	manager, err := newManager()
	if err != nil {
		return err
	}
	manager.SetOwnerLabels(objects, "katazuke", "flux-system")
	changes, err := manager.ApplyAllStaged(context.Background(), objects, ssa.DefaultApplyOptions())
	if err != nil {
		return fmt.Errorf("apply: %w", err)
	}
	wait := ssa.WaitOptions{Interval: time.Second, Timeout: healthTimeout}
	if err := manager.WaitForSet(changes.ToObjMetadataSet(), wait); err != nil {
		return fmt.Errorf("wait for health: %w", err)
	}
	for _, entry := range changes.Entries {
		fmt.Println(entry.Subject, entry.Action)
	}
	return nil
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
