#!/usr/bin/env bash
# Runs make targets one after another, until one fails, and prints how long each took.
set -uo pipefail
cd "$(dirname "$0")/.." || exit

report=$'\nstep            min:s\n'
record() { report+=$(printf '%-15s %3d:%02d  %s' "$1" $(($2 / 60)) $(($2 % 60)) "$3")$'\n'; }

result=passed
for step in "$@"; do
  printf '\n\e[1mmake %s\e[0m\n' "$step"
  start=$SECONDS
  make "$step" || result=FAILED
  record "$step" $((SECONDS - start)) "$result"
  if [ "$result" = FAILED ]; then break; fi
done
record total "$SECONDS" "$result"
printf %s "$report"
[ "$result" = passed ]
