#!/bin/sh
# Runs stories on several versions of the lab, for make test-versions: versions.sh VERSIONS PATTERN LONG_STORY...
# Six run at a time, and the next one starts as soon as one ends. The long stories of a version start first, so that none ends alone.
set -eu
cd "$(dirname "$0")"
export bin=../../bin
export CI=true # a story that lacks a program or a privilege fails
versions=$1 pattern=$2
shift 2

listed=$($bin/nodes.test -test.timeout=1h -test.list="$pattern")
stories=$(printf '%s\n' "$@" "$listed" | grep -xF "$listed" | awk '/^Test/ && !seen[$0]++')
[ -n "$stories" ] || { echo "no story matches $pattern $listed" >&2; exit 2; }

failed=$(mktemp)
export failed
trap 'rm "$failed"' EXIT
for version in $versions; do
  for story in $stories; do echo "$version $story"; done
done | xargs -P 6 -L 1 sh -c '
  events=$bin/events/test-versions.$1.$2.json
  $bin/testlog run "$events" go tool test2json -t -p "$2 on $1" \
    $bin/nodes.test -test.v=test2json -test.timeout=50m -test.parallel=1 -test.run="^$2\$" -kubernetes="$1" && result=ok || result=FAIL
  if [ $result = ok ] && grep -q -e "--- SKIP" "$events"; then result=skipped; fi
  echo "$result $2 on $1"
  [ $result != FAIL ] || echo "failed: make test-versions VERSIONS=$1 STORY=$2" >>"$failed"' sh

sort "$failed"
[ ! -s "$failed" ]
