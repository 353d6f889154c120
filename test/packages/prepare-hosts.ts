/*
 * Creates the files of the hosts of the lab and of the trials of the Debian package, which otherwise create them on first use. CI runs this
 * beside the build of the packages, so that no test waits for Debian's mirror.
 */
import { dockerHostsUnavailable, mixedHosts } from '../lab/machines/docker-hosts.ts'
import { debianRoot } from '../real/hosts/debian-root.ts'
import { hostsUnavailable } from '../real/hosts/hosts.ts'

if (hostsUnavailable() === null)
  await Promise.all([debianRoot(), dockerHostsUnavailable() === null && mixedHosts()])
