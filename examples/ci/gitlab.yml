# Deploys the folder ./app on each push to the default branch. Save this file as .gitlab-ci.yml.
# Add DEPLOY_KEY and KNOWN_HOSTS as protected CI/CD variables of the type File.
# "Deploy from CI" in docs/guides/laptop.md explains both.
deploy:
  stage: deploy
  image: buildpack-deps:bookworm # any image with bash, ssh, glibc, libstdc++ and libatomic
  environment: production
  timeout: 30m
  # Cancelling a job would not cancel its rollout, so the next one waits.
  resource_group: production
  interruptible: false
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  variables:
    # Write the user before each host.
    CONSTELLATION_SSH: deploy@n1.example.com,deploy@n2.example.com
  script:
    - |
      work=$(mktemp -d)
      trap 'rm -rf "$work"' EXIT
      # With another type, the variable holds the key itself, and an error message would print it.
      test -f "$DEPLOY_KEY" || { echo 'DEPLOY_KEY must be a variable of the type File.' >&2; exit 1; }
      { tr -d '\r' <"$DEPLOY_KEY"; echo; } >"$work/key"
      tr -d '\r' <"$KNOWN_HOSTS" >"$work/known_hosts"
      chmod 600 "$work/key"
      unset DEPLOY_KEY

      # Every ssh of this job uses only that key and trusts only those host keys.
      cat >"$work/ssh" <<EOF
      #!/bin/sh
      exec $(command -v ssh) -i "$work/key" -o IdentitiesOnly=yes -o BatchMode=yes -o ConnectTimeout=10 \
        -o StrictHostKeyChecking=yes -o UserKnownHostsFile="$work/known_hosts" -o GlobalKnownHostsFile=/dev/null "\$@"
      EOF
      chmod +x "$work/ssh"
      PATH=$work:$PATH

      # No package is published, so the client is copied from the first host that answers.
      for host in ${CONSTELLATION_SSH//,/ }; do
        ssh -n "ssh://$host" cat /usr/bin/constellation >"$work/constellation" && break
        rm "$work/constellation"
      done
      test -s "$work/constellation" || { echo 'No host has sent the client.' >&2; exit 1; }
      chmod +x "$work/constellation"

      constellation deploy ./app
