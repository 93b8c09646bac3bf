#!/bin/sh
# Runs a command and its children with fewer context switches: batch.sh COMMAND [ARGUMENT...]
#
# The tests run dozens of servers on few cores, and Go's runtime wakes each of them thousands of times a second. On Linux, their
# timers may fire a millisecond late (PR_SET_TIMERSLACK in prctl(2)), and a thread that wakes does not preempt another
# (SCHED_BATCH in sched(7)). Neither needs a privilege. Elsewhere, the command runs unchanged.
{
  echo 1000000 >/proc/$$/timerslack_ns
  chrt --batch --pid 0 $$
} 2>/dev/null
exec "$@"
