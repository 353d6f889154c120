import { readFileSync } from 'node:fs'
import { PROJECTS_DIR } from '../../lab/lab.ts'
import { mixedHosts } from '../../lab/machines/docker-hosts.ts'
import { makeImages } from '../../lab/machines/images.ts'
import { eventually } from '../../lab/scenes.ts'
import type { Host } from '../../real/hosts/host.ts'
import type { Hosts } from '../../real/hosts/hosts.ts'
import { debOnHost } from '../built.ts'
import { raftOf } from '../fleet/site.ts'
import { Guest, guestRoot } from './guest.ts'

const COMPOSE_FILE = readFileSync(new URL('compose.yaml', import.meta.url), 'utf8')

/** A cluster whose host n1 is a virtual machine. */
export interface GuestCluster {
  readonly n1: Guest
  readonly n2: Host
  readonly n3: Host
}

/** Sets up three hosts with the project `ledger` on n1 and its standby on n2. Then n1 becomes a guest, which is still off, with its disk in `folder`. */
export async function guestCluster(network: Hosts, folder: string): Promise<GuestCluster> {
  const [[, debian13], root] = await Promise.all([mixedHosts(), guestRoot()])
  const model = { ...debian13, onDisk: [PROJECTS_DIR] }
  const hosts = await Promise.all([
    network.boot('n1', undefined, { ...model, layers: [root] }),
    network.boot('n2', undefined, model),
    network.boot('n3', undefined, model),
  ])
  const [n1, n2, n3] = hosts
  await Promise.all(
    hosts.flatMap((host) => [host.must(`dpkg -i ${debOnHost()}`), makeImages(host, 'busybox')]),
  )
  const printed = await n2.must('constellation init --access --docker --projects')
  const [join = 'false'] = /constellation join \S+/.exec(printed) ?? []
  for (const host of [n3, n1]) await host.must(`${join} --docker --projects`)
  await n2.must('mkdir /root/ledger; cat >/root/ledger/compose.yaml', COMPOSE_FILE)
  await eventually('all hosts vote', async () => {
    if ((await raftOf(n2)).peers.filter(({ voter }) => voter).length < hosts.length)
      throw new Error('one does not')
  })
  await n2.must(
    'constellation deploy /root/ledger --on n1 --standby-on n2 --takeover manual --healthy-within 5m --yes',
  )
  return { n1: await Guest.replace(n1, network, folder), n2, n3 }
}
