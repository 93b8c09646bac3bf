package provision_test

import (
	"os/exec"
	"strings"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// unitsDir has the state and the log of each unit that was started.
const unitsDir = "/run/units"

// systemctl stands in for systemd. It runs the ExecStart= of a unit in /etc with its Environment=, and never restarts it by itself.
// A unit counts as one without [Install] if it has the line "# static".
const systemctl = `
for unit; do case $unit in -*) ;; *) name=${unit%.service} ;; esac; done
file=/etc/systemd/system/$name.service link=/etc/systemd/system/multi-user.target.wants/$name.service state=/run/units/$name
ActiveState=inactive MainPID=0
load() { if [ -e $state ]; then . $state; fi; }
save() { printf 'ActiveState=%s\nMainPID=%s\n' $1 $2 >$state.new && mv $state.new $state; }
supervise() {
	exec >$state.log 2>&1
	unset GORACE
	while read line; do # it joins continued lines
		case $line in
		ExecStart=*) command=${line#*=} ;;
		Environment=*) eval "export ${line#*=}" ;;
		esac
	done <$file
	eval "exec $command" &
	save active $!
	wait $!
	save failed 0
}
await() { load; while [ $ActiveState = $1 ]; do sleep 0.01; load; done; }
start() { mkdir -p /run/units; save activating 0; supervise & await activating; }
stop() { if [ $MainPID != 0 ]; then kill -KILL $MainPID; await active; fi; save inactive 0; }
is_static() { grep -qsx "# static" $file; }
add_link() { mkdir -p ${link%/*}; ln -sf $file $link; }
load
case $1 in
show)
	echo ActiveState=$ActiveState; echo MainPID=$MainPID; grep -s ^User= $file
	if [ -e $file ]; then echo LoadState=loaded; else echo LoadState=not-found; fi
	if [ -e $link ]; then echo UnitFileState=enabled; elif is_static; then echo UnitFileState=static; fi ;;
is-active) echo $ActiveState ;;
cat) cat $file $file.d/*.conf 2>/dev/null; [ -e $file ] ;;
add-wants) add_link ;;
enable) is_static || add_link; [ $MainPID != 0 ] || start ;;
disable) rm -f $link; if [ $2 = --now ]; then stop; fi ;;
restart) stop; start ;;
stop) stop ;;
esac`

func (m *machine) systemctl(line string) {
	m.t.Helper()
	expect.NoError(m.t, exec.Command("systemctl", strings.Fields(line)...).Run())
}

// startUnit installs, enables and starts a unit. It ends with the test.
func (m *machine) startUnit(name, text string) {
	m.t.Helper()
	write(m.t, "/etc/systemd/system/"+name+".service", text)
	m.systemctl("enable --now " + name)
	m.commands()
}

// idleUnit is for a service whose program does not matter.
const idleUnit = "[Service]\nExecStart=/usr/bin/tail -f /dev/null\n"
