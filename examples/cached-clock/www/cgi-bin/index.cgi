#!/bin/sh
printf 'Content-Type: text/plain\r\n\r\n%s in %s\n' "$(date -u +%T)" "$(hostname)"
