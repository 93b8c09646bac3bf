// Package deploy tests the files in the top folder deploy and the release configuration: the Helm chart, the alert
// rules, the dashboard, the systemd unit and the image.
package deploy
