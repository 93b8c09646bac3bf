package apiserver

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

// AnnotateNode sets one annotation of a Node.
func (c *KubeClient) AnnotateNode(ctx context.Context, node, key, value string) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]string{key: value}}})
	if err != nil {
		return err
	}

	if err := c.do(ctx, http.MethodPatch, "/api/v1/nodes/"+url.PathEscape(node), patch, new(struct{})); err != nil {
		return fmt.Errorf("annotate Node %s: %w", node, err)
	}
	return nil
}
