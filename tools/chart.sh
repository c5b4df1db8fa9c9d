#!/usr/bin/env bash
# Draws the table of `ferrolb-bench ingress` as a bar chart, from stdin to stdout.
set -euo pipefail

awk -F '  +' '
BEGIN {
  split("server,pause-2,pause-10", rows, ",")
  split("The node dies,The node freezes for 2 s,The node freezes for 10 s", faults, ",")
  split("FerroLB,MetalLB", balancers, ",")
  split("#0969da,#8c959f", colours, ",")
}

# A cell is "MEDIAN (WORST)".
$2 == balancers[1] || $2 == balancers[2] {
  split($4, failed, /[ ()]+/)
  median[$1, $2] = failed[1]
  worst[$1, $2] = failed[2]
  note[$1, $2] = sprintf(" in %.1f s", $5)
}

END {
  for (row = 1; row <= 3; row++) for (bar = 1; bar <= 2; bar++) {
    key = rows[row] SUBSEP balancers[bar]
    if (!(key in worst)) {
      print "chart.sh: the input lacks the row " rows[row] " for " balancers[bar] >"/dev/stderr"
      exit 1
    }
    if (worst[key] + 0 > most) most = worst[key] + 0
  }
  left = 100; scale = 500 / most; y = 60
  title = "Failed requests to a site behind Traefik on three control-plane nodes"
  printf "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"740\" height=\"298\" viewBox=\"0 0 740 298\""
  printf " font-family=\"system-ui, sans-serif\" font-size=\"13\" fill=\"#1f2328\">\n<title>%s</title>\n", title
  print "<rect width=\"740\" height=\"298\" rx=\"8\" fill=\"#fff\" stroke=\"#d0d7de\"/>"
  printf "<text x=\"16\" y=\"28\" font-size=\"15\" font-weight=\"bold\">%s</text>\n", title
  print "<text x=\"16\" y=\"48\" fill=\"#59636e\">50 requests a second; the announcing node fails. Bars show the median, whiskers the worst trial.</text>"
  for (row = 1; row <= 3; row++) {
    y += 24
    printf "<text x=\"16\" y=\"%d\" font-weight=\"bold\">%s</text>\n", y, faults[row]
    for (bar = 1; bar <= 2; bar++) {
      key = rows[row] SUBSEP balancers[bar]
      y += 22; width = median[key] * scale; whisker = left + worst[key] * scale
      printf "<text x=\"%d\" y=\"%d\" text-anchor=\"end\">%s</text>\n", left - 10, y, balancers[bar]
      printf "<rect x=\"%d\" y=\"%d\" width=\"%.1f\" height=\"16\" fill=\"%s\"/>\n", left, y - 12, width, colours[bar]
      printf "<path d=\"M%.1f %dH%.1fm0 -5v10\" stroke=\"#1f2328\"/>\n", left + width, y - 4, whisker
      printf "<text x=\"%.1f\" y=\"%d\">%d%s</text>\n", whisker + 8, y, median[key], note[key]
    }
    y += 8
  }
  print "</svg>"
}'
