#!/usr/bin/env bash
# Runs stories side by side, for a target of make: run.sh TARGET VERSIONS PATTERN
# With the version "default", each story runs on the version that versions_test.go assigns to it.
set -eu
cd "$(dirname "$0")"
bin=../../bin
target=$1 versions=$2 pattern=$3

# These start first, so that none of them runs alone at the end.
longest=(
  TestRandomLives TestPowerCutsOfThreeNodes TestRewiring TestOneNode TestCertificatesAndNewHosts TestRunbookOfAnExternalEtcd
  TestRecoverAnExternalEtcd TestUpgrade TestRandomDisasters TestPods TestStackedToExternalAndBack TestFromOneNodeToThreeAndBack
  TestDistributions TestSecondSite TestHostsJoinByOneLine TestKubespray
)

# A node uses CPU even while its story waits, so too many stories at once make the whole run slower. Between these limits, a story
# starts only if the CPU has been idle for this percentage of the last period. With eight stories on two cores, apiservers starve.
fewest=3 most=6 spare_percent=15 period=10

# ticks prints the idle time and the total time of all cores; see proc_stat(5).
ticks() { awk '/^cpu / { for (i = 2; i <= 9; i++) total += $i; printf "%.0f %.0f\n", $5, total }' /proc/stat; }

running() { jobs -rp | wc -l; }

# wait_for_room has no limit of its own, because each story has one.
wait_for_room() {
  local idle total idle_before total_before second
  while :; do
    read -r idle_before total_before <<<"$(ticks)"
    for ((second = 0; second < period; second++)); do
      (($(running) >= fewest)) || return 0
      sleep 1
    done
    read -r idle total <<<"$(ticks)"
    if (($(running) < most && 100 * (idle - idle_before) >= spare_percent * (total - total_before))); then return 0; fi
  done
}

# run VERSION STORY
run() {
  local events=$bin/events/$target.$1.$2.json start=$SECONDS version=${1#default} result=ok output
  output=$($bin/testlog run "$events" go tool test2json -t -p "e2e/nodes on $1" $bin/nodes.test \
    -test.v=test2json -test.timeout=50m -test.parallel=1 -test.run="^$2\$" -kubernetes="$version") || result=FAIL
  if [ $result = FAIL ]; then
    echo "$output"
  elif grep -q -e '--- SKIP' "$events"; then
    result=skip
  fi
  printf '%-4s\t%s on %s\t%ds\n' $result "$2" "$1" $((SECONDS - start))
  [ $result = FAIL ] || rm "$failed/$1.$2"
}

export CI=true # a story that lacks a program or a privilege fails
listed=$($bin/nodes.test -test.timeout=1h -test.list="$pattern") || { echo "$listed" >&2; exit 1; }
stories=$(printf '%s\n' "${longest[@]}" "$listed" | grep -xF "$listed" | awk '/^Test/ && !seen[$0]++')
[ -n "$stories" ] || { echo "no story matches $pattern" >&2; exit 2; }

# A story has a file here until it has passed. Exit statuses are unreliable: bash forgets one if another child reuses the process id.
failed=$(mktemp -d)
trap 'rm -r "$failed"' EXIT
for version in $versions; do
  chosen=${version#default}
  for story in $stories; do
    wait_for_room
    echo "failed: make $target ${chosen:+VERSIONS=$chosen }STORY=$story" >"$failed/$version.$story"
    (trap - INT QUIT && run "$version" "$story") & # by default, a background job ignores Ctrl-C
  done
done
wait
shopt -s nullglob
left=("$failed"/*)
[ "${#left[@]}" -eq 0 ] || { cat "${left[@]}"; exit 1; }
