/*
 * Creates the files of all hosts of the lab and of the package trials, which otherwise create them on first use. CI runs this
 * beside the build of the packages, so that no test waits for Debian's mirror.
 */
import { dockerHostsUnavailable, mixedHosts } from '../lab/machines/docker-hosts.ts'
import { debianRoot } from '../real/hosts/debian-root.ts'
import { hostsUnavailable } from '../real/hosts/hosts.ts'
import { fleetRoot } from './fleet/site.ts'

if (hostsUnavailable() === null)
  await Promise.all([debianRoot(), fleetRoot(), dockerHostsUnavailable() === null && mixedHosts()])
