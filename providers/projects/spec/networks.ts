import { isIP } from 'node:net'
import { entriesOf, fieldOf, scalarText } from '../../compose/values.ts'
import { isEverywhere } from '../../docker/catalog/endpoints.ts'
import type { LoadedProject, LoadedService } from './load.ts'
import { quotedKey, type Remarks } from './remark.ts'
import { isFixed } from './shape.ts'
import { isExternal } from './volumes.ts'

const OF_TRAEFIK: ReadonlySet<number | null> = new Set([80, 443])

/** Refuses networks that a service cannot join, and notes those that hosts must have. */
export function checkNetworks({ tree }: LoadedService, { project }: LoadedProject, remarks: Remarks): void {
  const defined = entriesOf(project.root, 'networks')
  const own = entriesOf(tree, 'networks')
  const mode = fieldOf(tree, 'network_mode')
  if (scalarText(mode) !== '' && own.size > 0)
    remarks.refuse(
      mode?.where ?? tree.where,
      'network_mode and networks exclude each other',
      'remove one of them',
    )
  for (const [key, entry] of own.size > 0 || mode !== undefined ? own : [['default', tree] as const]) {
    const network = defined.get(key)
    if (network === undefined) {
      if (key !== 'default')
        remarks.refuse(
          entry.where,
          `the network ${quotedKey(key, entry)} is not defined`,
          'add it below "networks:" at the top of the file',
        )
    } else if (isExternal(network)) {
      const remedy =
        'create it there with "docker network create"; Traefik needs no network in common with a project'
      remarks.note(
        network.where,
        `the external network "${key}" must exist on each host of the project`,
        remedy,
      )
    } else if (scalarText(fieldOf(network, 'driver')) === 'overlay') {
      remarks.refuse(
        network.where,
        `the overlay network "${key}" needs a swarm`,
        'remove its driver: all services of a copy run on one host',
      )
    }
  }
}

/** Refuses ports that are none or are taken twice, and notes those that not every host can give. */
export function checkPorts(services: readonly LoadedService[], remarks: Remarks): void {
  const taken = new Map<string, { readonly name: string; readonly hostIp: string }[]>()
  for (const { name, ports, problems, replicas } of services) {
    for (const { where } of problems.filter(({ code }) => code !== 'range-too-long'))
      remarks.refuse(
        where,
        'this is no port',
        'write PORT, HOST_PORT:PORT or ADDRESS:HOST_PORT:PORT, perhaps with /udp',
      )
    for (const { hostIp, where } of ports) {
      if (isIP(hostIp) !== 0 && !isEverywhere(hostIp) && !/^(127\.|::1$)/.test(hostIp))
        remarks.note(
          where,
          'this port is bound to an address that only one host may have',
          'choose that host with --on',
        )
    }
    for (const { published, protocol, hostIp, where } of replicas > 0 ? ports.filter(isFixed) : []) {
      if (protocol === 'tcp' && OF_TRAEFIK.has(published))
        remarks.note(
          where,
          `"${name}" cannot start on a host whose Traefik has port ${published}`,
          'remove the port, and route to it with labels',
        )
      const others = taken.get(`${published}/${protocol}`) ?? []
      const other = others.find(
        (each) =>
          each.name !== name && (isEverywhere(each.hostIp) || isEverywhere(hostIp) || each.hostIp === hostIp),
      )
      if (other !== undefined)
        remarks.refuse(where, `"${name}" publishes a port that "${other.name}" has`, 'choose another port')
      taken.set(`${published}/${protocol}`, [...others, { name, hostIp }])
    }
  }
}
