package membership_test

import (
	"testing"

	"github.com/etcdha/etcdha/membership"
)

// Peer URLs with which a member could not join or be found are refused.
func TestPeerURLsThatCannotWork(t *testing.T) {
	const (
		restored    = "m1 leader peer=http://localhost:2380 client=http://localhost:2379"
		unreachable = "member m1 advertises the peer URL http://localhost:2380, which other hosts cannot reach | " +
			"first set the peer URL of m1 to the address of its host: etcdha member update m1 --peer-urls=URL"
	)
	clients := []string{"https://192.0.2.4:2379"}
	clientPort := "https://192.0.2.4:2379 is not a peer URL: 2379 is the client port of m1 | use the peer port, such as 2380"
	for _, s := range []situation{
		{
			name:    "add beside one that was restored alone",
			cluster: restored,
			goal:    membership.Add("m2", []string{url(2)}, false),
			wantErr: unreachable,
		},
		{name: "replace it", cluster: restored, goal: membership.Replace("m1", "m2", []string{url(2)}), wantErr: unreachable},
		{name: "add on the same host", cluster: restored, goal: membership.Add("m2", []string{"http://127.0.0.1:12380"}, false), want: "add m2"},
		{name: "tell its address first", cluster: restored, goal: membership.Update("m1", []string{url(1)}), want: "update m1"},
		{name: "add at a client port", cluster: threeVoters, goal: membership.Add("m4", clients, false), wantErr: clientPort},
		{name: "replace at a client port", cluster: threeVoters, goal: membership.Replace("m3", "m4", clients), wantErr: clientPort},
		{name: "update to a client port", cluster: threeVoters, goal: membership.Update("m3", clients), wantErr: clientPort},
	} {
		t.Run(s.name, s.check)
	}
}
