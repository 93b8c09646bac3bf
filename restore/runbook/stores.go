package runbook

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/internal/text"
)

// Stores describes where the backups of a cluster are, and which key files decrypt and verify them.
type Stores struct {
	Cluster    string
	URLs       []string
	Identities []string
	VerifyKeys []string

	// Config is the path of a configuration file with the stores' credentials. It is "" if there is no such file, or if
	// the commands find it by default.
	Config string

	// The keys that encrypt and sign new backups.
	Recipients, RecipientsFiles []string
	SignKey                     string
}

// AddStores records the settings that commands need to access the backups.
//
// An ETCDHA_ variable holds only one value. A setting with several values therefore becomes numbered variables, such as
// STORE1 and STORE2, which the commands pass as flags.
func (c *Cluster) AddStores(s Stores) (err error) {
	c.Name = s.Cluster
	c.Store = []string{"ETCDHA_CLUSTER=" + s.Cluster}
	c.storeFlags = ""

	c.encryptFlags = ""
	for _, recipient := range s.Recipients {
		c.encryptFlags += " --encrypt-to=" + text.Quote(recipient)
	}
	for _, file := range s.RecipientsFiles {
		file, err = filepath.Abs(file)
		if err != nil {
			return err
		}
		c.encryptFlags += " --recipients-file=" + text.Quote(file)
	}

	for _, setting := range []struct {
		flag   string
		values []string
	}{
		{"store", s.URLs}, {"identity", s.Identities}, {"verify-key", s.VerifyKeys},
		{"sign-key", []string{s.SignKey}}, {"config", []string{s.Config}},
	} {
		name := strings.ToUpper(strings.ReplaceAll(setting.flag, "-", "_"))
		for i, value := range setting.values {
			if value == "" {
				continue
			}

			if !strings.Contains(value, "://") { // make paths absolute, because the commands run in other directories
				value, err = filepath.Abs(value)
				if err != nil {
					return err
				}
			}

			variable := "ETCDHA_" + name
			if len(setting.values) > 1 {
				variable = fmt.Sprint(name, i+1)
				c.storeFlags += fmt.Sprintf(` --%s="$%s"`, setting.flag, variable)
			}
			c.Store = append(c.Store, variable+"="+value)
		}
	}

	return nil
}

// valuesOf returns all values of a store setting. For example, the name STORE matches ETCDHA_STORE, STORE1 and STORE2.
func (c *Cluster) valuesOf(name string) (values []string) {
	for _, setting := range c.Store {
		if variable, value, _ := strings.Cut(setting, "="); strings.HasPrefix(strings.TrimPrefix(variable, "ETCDHA_"), name) {
			values = append(values, value)
		}
	}
	return values
}

// inspectCommand returns an "etcdha restore salvage" command that only shows the state of the data directory. When salvage is
// given a backup store, it normally saves a backup there. To prevent that, inspectCommand adds --dry-run whenever it adds
// flags for a store.
func (c *Cluster) inspectCommand() string {
	salvage := "etcdha restore salvage " + text.Quote(c.DataDir)
	if c.storeFlags == "" {
		return salvage
	}
	return salvage + " --dry-run" + c.storeFlags
}

// chooseLineage returns the steps in which the operator lists the backups and sets the shell variable LINEAGE. The variable
// selects the series of backups to restore from, because a store can hold several histories of a cluster.
func (c *Cluster) chooseLineage() []Step {
	const note = "If the list has several lineages, use the heading above this cluster's newest backup, and ignore clones. " +
		"When this runbook was written, the lineage was:"
	return []Step{
		{On: OneMember, Commands: []string{"etcdha snapshot list" + c.storeFlags}},
		{Note: note, On: OneMember, Commands: []string{c.lineageSetting()}},
	}
}
