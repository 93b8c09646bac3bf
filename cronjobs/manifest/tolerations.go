package manifest

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/etcdha/etcdha/internal/fail"
)

// taintEffects lists the valid effects of a toleration. The empty string matches all effects.
var taintEffects = []string{"", "NoSchedule", "PreferNoSchedule", "NoExecute"}

// tolerations converts o.Tolerations to the chart's "tolerations" value.
func (o Options) tolerations() ([]any, error) {
	var all []any
	for _, taint := range o.Tolerations {
		if taint == "" { // as from an unset variable in a script
			continue
		}

		toleration, err := tolerationOf(taint)
		if err != nil {
			return nil, err
		}
		all = append(all, toleration)
	}
	return all, nil
}

// tolerationOf parses KEY[=VALUE][:EFFECT]. Without a value, the toleration matches every value.
func tolerationOf(taint string) (map[string]any, error) {
	pair, effect, _ := strings.Cut(taint, ":")
	key, value, _ := strings.Cut(pair, "=")

	problems := slices.Concat(content.IsLabelKey(key), content.IsLabelValue(value))
	if len(problems) > 0 || !slices.Contains(taintEffects, effect) {
		return nil, fail.WithHint(fail.Usagef("invalid toleration %q", taint),
			"write the taint as KEY, KEY=VALUE or KEY=VALUE:EFFECT. The effects are NoSchedule, PreferNoSchedule and NoExecute")
	}

	toleration := map[string]any{"key": key, "operator": "Exists"}
	if value != "" {
		toleration["operator"] = "Equal"
		toleration["value"] = value
	}
	if effect != "" {
		toleration["effect"] = effect
	}
	return toleration, nil
}
