package volumes

import (
	"context"
	"fmt"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func wantsMore(claim *core.PersistentVolumeClaim) bool {
	if claim.Status.Phase != core.ClaimBound {
		return false
	}
	want := claim.Spec.Resources.Requests[core.ResourceStorage]
	have := claim.Status.Capacity[core.ResourceStorage]
	if want.Cmp(have) <= 0 {
		return false
	}
	handed := claim.Status.AllocatedResources[core.ResourceStorage]
	_, atNode := claim.Status.AllocatedResourceStatuses[core.ResourceStorage]
	// A claim that was raised again while the node works is handed over again.
	return !atNode || handed.Cmp(want) != 0
}

// expand hands a claim that asks for more than it has to its node: the kubelet
// then calls NodeExpandVolume and reports the new capacity itself.
func expand(ctx context.Context, api client, claim *core.PersistentVolumeClaim) error {
	want := claim.Spec.Resources.Requests[core.ResourceStorage]
	path := volumesPath + "/" + claim.Spec.VolumeName
	var volume core.PersistentVolume
	if err := api.get(ctx, path, &volume); err != nil {
		return err
	}
	if volume.Spec.CSI == nil || volume.Spec.CSI.Driver != DriverName {
		return nil
	}
	if have := volume.Spec.Capacity[core.ResourceStorage]; have.Cmp(want) < 0 {
		if err := api.patch(ctx, path, map[string]any{"spec": map[string]any{"capacity": quantity(want)}}); err != nil {
			return fmt.Errorf("set the capacity of %s: %w", volume.Name, err)
		}
	}
	return api.patch(ctx, claimPath(claim)+"/status", map[string]any{"status": map[string]any{
		"allocatedResources":        quantity(want),
		"allocatedResourceStatuses": map[string]any{"storage": core.PersistentVolumeClaimNodeResizePending},
		"conditions": []core.PersistentVolumeClaimCondition{{
			Type: core.PersistentVolumeClaimFileSystemResizePending, Status: core.ConditionTrue,
			LastTransitionTime: meta.Now(), Message: "waiting for the node to grow the file system",
		}},
	}})
}

func quantity(q resource.Quantity) map[string]resource.Quantity {
	return map[string]resource.Quantity{"storage": q}
}
