#!/usr/bin/env bash
# Sends a datagram about every 20 ms to port 82 of an address until there is input, each from a new
# port, so that kube-proxy chooses a pod each time. Prints the longest period in which datagrams kept
# getting lost, in milliseconds. Runs in the client container.
ip=$1

longest=0 first=0 last=0 answers=0
until read -r -t 0; do
  exec 3<>"/dev/udp/$ip/82"
  sent=${EPOCHREALTIME/[.,]/}
  echo x >&3
  if read -r -N 1 -t 0.05 -u 3; then
    answers=$((answers + 1))
    # Nothing more comes: a pause.
    read -r -N 1 -t 0.02 -u 3
  else
    # A second without a loss ends a period.
    if [ $((sent - last)) -gt 1000000 ]; then first=$sent; fi
    last=$sent
    if [ $((last - first)) -gt "$longest" ]; then longest=$((last - first)); fi
  fi
done 2>/dev/null
[ "$answers" -gt 0 ] || { echo "no answer from UDP port 82 of $ip" >&2 && exit 1; }
echo $((longest / 1000))
