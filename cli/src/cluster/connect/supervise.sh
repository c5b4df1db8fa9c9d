#!/bin/sh
# Usage: supervise.sh FOLDER COMMAND...
#
# Runs COMMAND until standard input closes, and then removes FOLDER. The plugin holds the other end of
# standard input, so COMMAND ends with the plugin, even after SIGKILL.
folder=$1
shift

"$@" 2>"$folder/errors" &
command=$!

# COMMAND now has the only copy of standard output, so the plugin sees the end of file if COMMAND exits.
exec >&-

read -r _
kill "$command"
rm -rf "$folder"
