package volumes

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	claimsPath  = "/api/v1/persistentvolumeclaims"
	volumesPath = "/api/v1/persistentvolumes"
)

// client sends JSON to the API server. The typed clients of client-go would
// compile every API group, which takes minutes.
type client struct{ rest *rest.RESTClient }

func newClient(kubeconfig string) (client, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return client{}, err
	}
	config.QPS, config.Burst = 50, 100
	config.NegotiatedSerializer = serializer.NewCodecFactory(runtime.NewScheme()).WithoutConversion()
	inner, err := rest.UnversionedRESTClientFor(config)
	return client{inner}, err
}

func (c client) get(ctx context.Context, path string, object any) error {
	body, err := c.rest.Get().AbsPath(path).DoRaw(ctx)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, object)
}

func (c client) create(ctx context.Context, path string, object any) error {
	return send(ctx, c.rest.Post().AbsPath(path), object)
}

func (c client) patch(ctx context.Context, path string, patch map[string]any) error {
	return send(ctx, c.rest.Patch(types.StrategicMergePatchType).AbsPath(path), patch)
}

func send(ctx context.Context, request *rest.Request, object any) error {
	body, err := json.Marshal(object)
	if err == nil {
		_, err = request.Body(body).DoRaw(ctx)
	}
	return err
}

// watch signals each change of an object that names this driver. Its errors
// only delay the caller, who also polls.
func (c client) watch(ctx context.Context, path string, changed chan<- struct{}) {
	for ; ; time.Sleep(time.Second) {
		stream, err := c.rest.Get().AbsPath(path).Param("watch", "true").Stream(ctx)
		if err != nil {
			continue
		}
		for lines := bufio.NewScanner(stream); lines.Scan(); {
			if bytes.Contains(lines.Bytes(), []byte(DriverName)) {
				select {
				case changed <- struct{}{}:
				default:
				}
			}
		}
		_ = stream.Close()
	}
}
