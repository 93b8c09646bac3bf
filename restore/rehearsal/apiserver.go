package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// kubeAPI runs the stages that use a kube-apiserver on the restored cluster.
type kubeAPI struct {
	*stages
	unserved []string // resources that this kube-apiserver does not serve
}

// checkEncryption returns an error if the snapshot has encrypted values, but the kube-apiserver has no encryption configuration.
func (o *Options) checkEncryption(values *dbfile.Values) error {
	if len(o.KubeAPIServer) == 0 || o.EncryptionConfig != "" || len(values.Encrypted) == 0 {
		return nil
	}
	return fail.WithHint(fail.Usagef("the snapshot contains values that kube-apiserver encrypted with %s",
		strings.Join(slices.Sorted(maps.Keys(values.Encrypted)), ", ")),
		"pass kube-apiserver's --encryption-provider-config file as --encryption-config FILE")
}

func (s *stages) runAPI(ctx context.Context) error {
	api := &kubeAPI{stages: s}
	if err := s.stage(ctx, "kube-apiserver", func() (string, error) { return api.boot(ctx) }); err != nil {
		return err
	}
	if err := s.stage(ctx, "objects", func() (string, error) { return api.compareObjects(ctx) }); err != nil {
		return err
	}
	if err := s.stage(ctx, "readyz", func() (string, error) { return api.ready(ctx) }); err != nil {
		return err
	}

	if len(api.unserved) == 0 {
		return nil
	}
	return s.stage(ctx, "other objects", func() (string, error) {
		return "", fmt.Errorf("%w: this kube-apiserver does not serve %s", dbfile.ErrNotComparable, strings.Join(api.unserved, ", "))
	})
}

// boot starts the kube-apiserver.
func (a *kubeAPI) boot(ctx context.Context) (string, error) {
	command := a.KubeAPIServer
	if a.EncryptionConfig != "" {
		command = append(slices.Clone(command), "--encryption-provider-config="+a.EncryptionConfig)
	}

	bootCtx, cancel := context.WithTimeout(ctx, a.BootTimeout)
	defer cancel()
	if err := a.cluster.StartAPIServer(bootCtx, command); err != nil {
		return "", err
	}

	var version struct {
		GitVersion string `json:"gitVersion"`
	}
	if err := a.get(ctx, "/version", &version); err != nil {
		return "", err
	}
	return version.GitVersion + " serves", nil
}

func (a *kubeAPI) ready(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, a.BootTimeout)
	defer cancel()
	return "ok", a.cluster.APIServer.WaitReady(ctx)
}

func (a *kubeAPI) get(ctx context.Context, path string, into any) error {
	return a.cluster.APIServer.Get(ctx, path, into)
}

// compareObjects lists each of the snapshot's resource types through the API, and compares the object counts. It lists
// at the restored revision, because the kube-apiserver adds its own objects when it starts.
func (a *kubeAPI) compareObjects(ctx context.Context) (string, error) {
	counts, err := objects.Count(ctx, a.snap.DB, objects.DefaultPrefix, 0)
	if err != nil {
		return "", err
	}
	if len(counts) == 0 {
		return "", fmt.Errorf("%w: the snapshot has no objects under the key prefix %s", dbfile.ErrNotComparable, objects.DefaultPrefix)
	}

	types := make(map[objects.Type]int)
	for id, n := range counts {
		types[id.Type] += n
	}

	var total, served int
	groups := make(map[string]paths)
	for _, t := range slices.SortedFunc(maps.Keys(types), byName) {
		if _, known := groups[t.Group]; !known {
			groups[t.Group], err = a.discover(ctx, t.Group)
			if err != nil {
				return "", fmt.Errorf("cannot list the resources in API group %q: %w", t.Group, err)
			}
		}

		found := groups[t.Group][t.Resource]
		if len(found) == 0 {
			if err := a.checkUnserved(ctx, t); err != nil {
				return "", err
			}
			a.unserved = append(a.unserved, fmt.Sprintf("%s (%d)", t, types[t]))
			continue
		}

		n, err := a.count(ctx, found)
		if err != nil {
			return "", explainList(t, err)
		}
		if n != types[t] {
			return "", fmt.Errorf("%s: the API serves %d objects, but the snapshot has %d", t, n, types[t])
		}

		total += n
		served++
	}

	return fmt.Sprintf("served by the API: %d, resource types: %d", total, served), nil
}

func byName(t, u objects.Type) int { return cmp.Compare(t.String(), u.String()) }

// checkUnserved checks a type that the API does not serve. It returns an error if the snapshot contains a CRD for the
// type. Other unserved types are leftovers of an older Kubernetes version or of a deleted CRD.
func (a *kubeAPI) checkUnserved(ctx context.Context, t objects.Type) error {
	err := a.get(ctx, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/"+url.PathEscape(t.String()), new(struct{}))
	if err == nil {
		return fmt.Errorf("%s: the API does not serve this resource, although the snapshot contains its CRD", t)
	}
	if isNotFound(err) {
		return nil
	}
	return err
}

func isNotFound(err error) bool { return hasCode(err, http.StatusNotFound) }

func isUnavailable(err error) bool {
	return hasCode(err, http.StatusServiceUnavailable) || hasCode(err, http.StatusBadGateway)
}

func hasCode(err error, code int) bool {
	status, ok := errors.AsType[*throwaway.StatusError](err)
	return ok && status.Code == code
}

// explainList wraps the error of a list request. A missing decryption key is marked as a problem of this host, not of the backup.
func explainList(t objects.Type, err error) error {
	err = fmt.Errorf("list %s: %w", t, err)
	// kube-apiserver has two messages for a value that it cannot decrypt. Kubernetes 1.37 uses the second.
	if !strings.Contains(err.Error(), "unable to transform key") &&
		!strings.Contains(err.Error(), "data from the storage is not transformable") {
		return err
	}
	return fail.WithHint(fmt.Errorf("%w: %w", throwaway.ErrHost, err),
		"--encryption-config needs the keys from the time of the backup")
}

// paths maps each resource of an API group to the URL paths that list it. Each version has one path, and the preferred
// version comes first.
type paths map[string][]string

func (a *kubeAPI) discover(ctx context.Context, group string) (paths, error) {
	versions, err := a.versions(ctx, group)
	if err != nil {
		return nil, err
	}

	found := make(paths)
	for _, version := range versions {
		var list struct {
			Resources []struct {
				Name  string   `json:"name"`
				Verbs []string `json:"verbs"`
			} `json:"resources"`
		}
		err := a.get(ctx, version, &list)
		if isUnavailable(err) {
			continue // an aggregated API, whose server does not run in a rehearsal
		}
		if err != nil {
			return nil, err
		}

		for _, r := range list.Resources {
			if slices.Contains(r.Verbs, "list") {
				found[r.Name] = append(found[r.Name], version+"/"+r.Name)
			}
		}
	}

	return found, nil
}

// versions returns the URL path of each version of an API group. The result is empty if the group is not served.
func (a *kubeAPI) versions(ctx context.Context, group string) ([]string, error) {
	if group == "" {
		return []string{"/api/v1"}, nil
	}

	var found struct {
		Versions []struct {
			GroupVersion string `json:"groupVersion"`
		} `json:"versions"`
	}
	err := a.get(ctx, "/apis/"+url.PathEscape(group), &found)
	if err != nil && !isNotFound(err) {
		return nil, err
	}

	var all []string
	for _, v := range found.Versions {
		all = append(all, "/apis/"+v.GroupVersion)
	}
	return all, nil
}

// count returns the number of objects of a resource, using the first path that works. Some versions of a custom
// resource may fail, because they need a conversion webhook, which does not run in a rehearsal.
func (a *kubeAPI) count(ctx context.Context, paths []string) (int, error) {
	var first error
	for _, path := range paths {
		n, err := a.countAt(ctx, path)
		if err == nil || ctx.Err() != nil {
			return n, err
		}
		first = cmp.Or(first, err)
	}
	return 0, first
}

// pageObjects is the page size of a list request, in objects. kubectl uses the same size.
const pageObjects = 500

func (a *kubeAPI) countAt(ctx context.Context, path string) (n int, err error) {
	query := fmt.Sprintf("resourceVersion=%d&resourceVersionMatch=Exact", a.revision)
	for {
		var page struct {
			Metadata struct {
				Continue string `json:"continue"`
			} `json:"metadata"`
			Items []struct{} `json:"items"`
		}
		if err := a.get(ctx, fmt.Sprintf("%s?limit=%d&%s", path, pageObjects, query), &page); err != nil {
			return 0, err
		}

		n += len(page.Items)
		if page.Metadata.Continue == "" {
			return n, nil
		}
		query = "continue=" + url.QueryEscape(page.Metadata.Continue)
	}
}
