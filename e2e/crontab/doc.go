// Package crontab tests the commonest use of etcdha: a crontab with snapshot save and snapshot prune, and no configuration. The
// commands run in the process of the test, so that it can set their clock.
//
// TestThreeYearsOfACrontab_long saves and prunes each night, with real etcd. -crontab-seed changes its events. A change of members must
// not cause a warning or an extra backup, nor keep old changes in the store. When etcdha acts on its own, in a drill or after a change
// of members, it must leave the backups of the last nights.
//
// TestTwoMachinesWithOneCrontab_long does the same on a machine and its copy. -clone-stories plays more seeds.
package crontab
