#!/bin/sh
count=$(printf 'AUTH %s\r\nINCR visits\r\nQUIT\r\n' "$(cat /run/secrets/counter_password)" | nc -w 2 db 6379 | sed -n 's/^:\([0-9]*\).*/\1/p')
if [ -z "$count" ]; then
  printf 'Status: 503 Service Unavailable\r\nContent-Type: text/plain\r\n\r\nThe database does not answer.\n'
else
  printf 'Content-Type: text/plain\r\n\r\nVisit %s\n' "$count"
fi
