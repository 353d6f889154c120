#!/bin/sh
# The shell handles the signal between two commands, so a round that has begun is finished.
trap 'echo stopped; exit 0' TERM
while :; do
  echo "working in $(hostname)"
  sleep 2
done
