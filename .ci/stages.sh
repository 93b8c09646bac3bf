# shellcheck shell=bash
# Runs the stages of CI and collects their failures. .ci/run includes this file, and hack/ci tests it.

ci=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
stage_log=$(mktemp)
trap 'rm -f "$stage_log"' EXIT
failures=

# stage NAME COMMAND... runs a command, and prints how long it took. It records a failure for the report, and succeeds.
stage() {
  local name=$1 start=$SECONDS status=0 result=done found
  shift
  printf '==> %s\n' "$name"
  (set -o pipefail; "$@" 2>&1 | tee "$stage_log") || status=$?
  if [ "$status" -ne 0 ]; then
    result="failed ($status)"
    found=$(LC_ALL=C awk -v stage="$name" -f "$ci/failures.awk" "$stage_log") || true
    failures+=${found:-"$name: exit code $status"}$'\n'
  fi
  printf '<== %s: %s after %d s\n' "$name" "$result" $((SECONDS - start))
}

# report lists the failures of all stages, and fails if there are any.
report() {
  if [ -z "$failures" ]; then
    printf 'all done after %d s\n' "$SECONDS"
    return 0
  fi
  printf '\nfailed after %d s:\n%s' "$SECONDS" "$failures"
  return 1
}
