#!/usr/bin/env bash
# Runs make targets one after another, and prints how long each took. The first failure ends the
# run, unless the first argument is --keep-going.
set -uo pipefail
cd "$(dirname "$0")/.." || exit

on_failure=stop
if [ "${1-}" = --keep-going ]; then
  on_failure=go-on
  shift
fi

report=$'\nstep            min:s\n'
record() { report+=$(printf '%-15s %3d:%02d  %s' "$1" $(($2 / 60)) $(($2 % 60)) "$3")$'\n'; }

total=passed
for step in "$@"; do
  printf '\n\e[1mmake %s\e[0m\n' "$step"
  start=$SECONDS
  result=passed
  make "$step" || result=FAILED total=FAILED
  record "$step" $((SECONDS - start)) "$result"
  if [ "$result" = FAILED ] && [ "$on_failure" = stop ]; then break; fi
done
record total "$SECONDS" "$total"
printf %s "$report"
[ "$total" = passed ]
