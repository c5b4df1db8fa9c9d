#!/usr/bin/env bash
# Draws the table that `ferrolb-bench requests` prints as a bar chart, from stdin to stdout.
set -euo pipefail

awk -F '  +' '
BEGIN {
  split("link-owner,link-server,link-only-server", rows, ",")
  split("a worker,one of three servers,the only server (first 10 s)", layouts, ",")
  split("FerroLB,MetalLB", balancers, ",")
  split("#0969da,#8c959f", colours, ",")
}

NF == 7 { seconds[$1, $2] = $4; median[$1, $2] = $6; worst[$1, $2] = $7 }

END {
  for (row = 1; row <= 3; row++) for (bar = 1; bar <= 2; bar++) {
    key = rows[row] SUBSEP balancers[bar]
    if (!(key in worst)) {
      print "chart.sh: the input lacks the row " rows[row] " for " balancers[bar] >"/dev/stderr"
      exit 1
    }
    if (worst[key] > most) most = worst[key]
  }
  left = 100; scale = 420 / most; y = 60
  title = "Failed requests to a default Service when a node loses its link"
  printf "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"740\" height=\"298\" viewBox=\"0 0 740 298\""
  printf " font-family=\"system-ui, sans-serif\" font-size=\"13\" fill=\"#1f2328\">\n<title>%s</title>\n", title
  print "<rect width=\"740\" height=\"298\" rx=\"8\" fill=\"#fff\" stroke=\"#d0d7de\"/>"
  printf "<text x=\"16\" y=\"28\" font-size=\"15\" font-weight=\"bold\">%s</text>\n", title
  print "<text x=\"16\" y=\"48\" fill=\"#59636e\">50 requests a second. Bars and figures show the median, whiskers the worst trial.</text>"
  for (row = 1; row <= 3; row++) {
    y += 24
    printf "<text x=\"16\" y=\"%d\" font-weight=\"bold\">The node is %s</text>\n", y, layouts[row]
    for (bar = 1; bar <= 2; bar++) {
      key = rows[row] SUBSEP balancers[bar]
      y += 22; width = median[key] * scale; whisker = left + worst[key] * scale
      # Without an API server, a trial ends after ten seconds.
      time = row == 3 && seconds[key] > 9 ? ", and failing until the node returns" : sprintf(" in %.1f s", seconds[key])
      printf "<text x=\"%d\" y=\"%d\" text-anchor=\"end\">%s</text>\n", left - 10, y, balancers[bar]
      printf "<rect x=\"%d\" y=\"%d\" width=\"%.1f\" height=\"16\" fill=\"%s\"/>\n", left, y - 12, width, colours[bar]
      printf "<path d=\"M%.1f %dH%.1fm0 -5v10\" stroke=\"#1f2328\"/>\n", left + width, y - 4, whisker
      printf "<text x=\"%.1f\" y=\"%d\">%d%s</text>\n", whisker + 8, y, median[key], time
    }
    y += 8
  }
  print "</svg>"
}'
