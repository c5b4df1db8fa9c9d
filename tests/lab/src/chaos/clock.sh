#!/usr/bin/env bash
# Shows running processes another time of day: clock.sh SECONDS PID...
#
# All namespaces have one CLOCK_REALTIME, and static programs load no library that could fake it. But they read
# it through their vDSO (see vdso(7)). This replaces clock_gettime there, in the private copy of each process.
set -euo pipefail
seconds=$1
[ "$(uname -m)" = x86_64 ] || { echo "the clock of a process can be set on x86_64 only" >&2; exit 1; }

# Four bytes, the lowest first.
word() { printf '\\x%02x' $(($1 & 255)) $(($1 >> 8 & 255)) $(($1 >> 16 & 255)) $(($1 >> 24 & 255)); }
write() { printf "$2" | dd of="/proc/$pid/mem" oflag=seek_bytes seek="$1" iflag=fullblock conv=notrunc status=none; }

code="\xb8$(word 228)\x0f\x05"         # mov eax, SYS_clock_gettime; syscall
code+='\x85\xff\x75\x07'               # test edi, edi; jnz to the end, unless it is CLOCK_REALTIME
code+="\x48\x81\x06$(word "$seconds")" # add [rsi], seconds
code+='\xc3'                           # ret

copy=$(mktemp)
trap 'rm "$copy"' EXIT
for pid in "${@:2}"; do
  # One that has ended meanwhile needs no clock.
  range=$(grep -s '\[vdso\]' "/proc/$pid/maps") || continue
  IFS='- ' read -r first end _ <<<"$range"
  dd if="/proc/$pid/mem" of="$copy" iflag=skip_bytes,count_bytes skip=$((0x$first)) count=$((0x$end - 0x$first)) status=none
  entry=$((0x$first + 0x$(nm --dynamic "$copy" | awk '/__vdso_clock_gettime/ { print $1 }')))
  # The end of the last page has no code.
  spare=$((0x$end - 32))
  write $spare "$code"
  write $entry "\xe9$(word $((spare - entry - 5)))" # jmp
done
