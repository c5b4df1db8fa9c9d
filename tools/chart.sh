#!/usr/bin/env bash
# Draws the timeline of `ferrolb-bench ingress`, from stdin to stdout: one panel for each kind of client.
set -euo pipefail

awk -F '  +' '
BEGIN {
  panels = split("new, owner fails;HTTP/2, owner fails;HTTP/2, another fails;HTTP/2, ClusterIP", clients, ";")
  heads[1] = "New connections; the node announced the address"
  heads[2] = "Kept HTTP/2 connections; the node announced the address"
  heads[3] = "Kept HTTP/2 connections; another node announces the address"
  heads[4] = "Kept HTTP/2 connections between two applications"
  split("FerroLB,MetalLB", balancers, ",")
  split("#0969da,#afb8c1", fills, ",")
  split("#0969da,#59636e", inks, ",")
  split("50,26,26,26", rates, ",")
  left = 40; width = 684; height = 50
}

$1 == "moment" { moments[++marked] = $2; times[marked] = $3 }
$1 == "timeline" { timeline[$2, $3] = $4; if ((size = split($4, counts, " ")) > seconds) seconds = size }

function x(second) { return left + second * width / seconds }

function label(at, y, anchor, words) {
  printf "<text x=\"%.1f\" y=\"%d\" text-anchor=\"%s\" fill=\"#59636e\">%s</text>\n", at, y, anchor, words
}

function area(panel, side, base,    second, sum) {
  split(timeline[clients[panel], balancers[side]], counts, " ")
  printf "<path fill=\"%s\" fill-opacity=\".8\" d=\"M%d %d", fills[side], left, base
  for (second = 1; second <= seconds; second++) {
    sum += counts[second]
    printf "V%.1fH%.1f", base - height * (counts[second] > rates[panel] ? 1 : counts[second] / rates[panel]), x(second)
  }
  printf "V%dz\"/>\n<text x=\"%d\" y=\"%d\" text-anchor=\"end\" font-weight=\"bold\" fill=\"%s\">%s %d</text>\n",
    base, left + width - (2 - side) * 115, base - height - 10, inks[side], balancers[side], sum
}

END {
  for (panel = 1; panel <= panels; panel++) for (side = 1; side <= 2; side++)
    if (!((clients[panel], balancers[side]) in timeline)) {
      print "chart.sh: the input lacks the timeline \"" clients[panel] "\" of " balancers[side] >"/dev/stderr"
      exit 1
    }
  title = "Failed requests in each second after one of three control-plane nodes loses its power"
  printf "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"740\" height=\"456\" viewBox=\"0 0 740 456\""
  printf " font-family=\"system-ui, sans-serif\" font-size=\"13\" fill=\"#1f2328\">\n<title>%s</title>\n", title
  print "<rect width=\"740\" height=\"456\" rx=\"8\" fill=\"#fff\" stroke=\"#d0d7de\"/>"
  printf "<text x=\"16\" y=\"28\" font-size=\"14\" font-weight=\"bold\">%s</text>\n", title
  label(16, 48, "start", "Sites behind Traefik; at full height, all requests fail. Each area shows the median of three trials.")
  for (panel = 1; panel <= panels; panel++) {
    base = 52 + 88 * panel
    printf "<text x=\"%d\" y=\"%d\">%s</text>\n", left, base - height - 10, heads[panel]
    area(panel, 2, base)
    area(panel, 1, base)
    printf "<path d=\"M%d %dv%dh%d\" fill=\"none\" stroke=\"#8c959f\"/>\n", left, base - height, height, width
    label(left - 6, base - height + 9, "end", rates[panel])
    label(left - 6, base, "end", 0)
    for (moment = 1; moment <= marked; moment++)
      printf "<path d=\"M%.1f %dv-%d\" stroke=\"#1f2328\" stroke-dasharray=\"3\"/>\n", x(times[moment]), base, height
  }
  for (second = 0; second < seconds - 1; second += 10) label(x(second), base + 18, "middle", second " s")
  for (moment = 1; moment <= marked; moment++) label(x(times[moment]), base + 38, "middle", moments[moment])
  print "</svg>"
}'
