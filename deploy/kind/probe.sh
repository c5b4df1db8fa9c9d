#!/usr/bin/env bash
# Sends a datagram about every 20 ms to port 82 of an address until there is input, and prints the
# longest time without an answer in milliseconds. Runs in the client container. Starts no
# process on its way: that would take longer than what it measures.
ip=$1
exec 3<>"/dev/udp/$ip/82"

longest=0 last=
until read -r -t 0; do
  echo x >&3
  # One letter is enough; the rest of the datagram is dropped. A refusal leaves the variable as it was.
  reply=
  read -r -N 1 -t 0.02 -u 3 reply
  now=${EPOCHREALTIME/[.,]/}
  # Counted from the first answer.
  gap=$((now - ${last:-now}))
  if [ "$gap" -gt "$longest" ]; then longest=$gap; fi
  if [ -n "$reply" ]; then
    last=$now
    # Nothing more comes: a pause.
    read -r -N 1 -t 0.02 -u 3
  fi
done 2>/dev/null
[ -n "$last" ] || { echo "no answer from UDP port 82 of $ip" >&2 && exit 1; }
echo $((longest / 1000))
