# SeaweedFS as an S3 store. The access key is "admin", and the password is its secret key. Clients must use path-style URLs.
#
#   $ sudo constellation secrets set seaweedfs_password --generate --show
#   $ sudo constellation deploy ./seaweedfs --on n1 --standby-on n2 --domain s3.example.com
#   $ sudo constellation projects backup seaweedfs --to n3

services:
  seaweedfs:
    image: chrislusf/seaweedfs:4.18
    # The master, the volume server and the filer ask for no password, so they listen only inside the container.
    # The gRPC port of the S3 server cannot be closed. It has no route, but users of the host can reach it.
    entrypoint:
      - sh
      - -ec
      - |
        AWS_SECRET_ACCESS_KEY=$$(cat /run/secrets/seaweedfs_password)
        export AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY
        exec /entrypoint.sh server -ip=127.0.0.1 -ip.bind=127.0.0.1 -s3 -s3.ip.bind=0.0.0.0 -s3.port.iceberg=0 \
          -master.peers=none -master.volumePreallocate=false -volume.max=1000 -volume.preStopSeconds=0
    secrets: [seaweedfs_password]
    expose: [8333]
    volumes:
      - data:/data
    stop_grace_period: 30s
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1:8333/healthz"]
      interval: 10s
      start_period: 1m

volumes:
  data:

secrets:
  seaweedfs_password:
    external: true
