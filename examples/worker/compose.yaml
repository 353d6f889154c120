# A worker of which two must never run, such as one that sends invoices. If its host dies, another starts it.
# "constellation projects logs worker --follow" shows where it works.
#
#   $ sudo constellation deploy ./worker --once

services:
  worker:
    image: busybox:stable
    command: sh /work.sh
    user: nobody
    volumes:
      - ./work.sh:/work.sh:ro
