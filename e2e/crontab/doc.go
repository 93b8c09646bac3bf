// Package crontab tests the commonest use of etcdha: a crontab with snapshot save and snapshot prune, and no configuration. The
// commands run in the process of the test, so that it can set their clock.
package crontab
