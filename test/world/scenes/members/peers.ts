/* What the scenes about the members of a cluster share. */

import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'

export const SETTINGS = '/etc/constellation/constellation.yaml'

/** The fields of /api/v1/raft that the scenes read. */
export interface RaftStatus {
  readonly id: string
  readonly clusterId: string | null
  readonly leader: string | null
  readonly term: number
  readonly problem: string | null
  readonly joint: object | null
  readonly peers: readonly { readonly name: string; readonly id: string; readonly voter: boolean }[]
}

export function raftOf(server: Server): Promise<RaftStatus> {
  return server.api('raft')
}

/** Waits until a host sees these peers, sorted by name and with learners in brackets, as in `n1 n2 (n3)`. */
export async function shaped(server: Server, wanted: RegExp): Promise<void> {
  const shape = async (): Promise<string> => {
    const { peers, joint } = await raftOf(server)
    const sorted = peers.toSorted((a, b) => a.name.localeCompare(b.name))
    return joint ? 'joint' : sorted.map(({ name, voter }) => (voter ? name : `(${name})`)).join(' ')
  }
  await until(async () => wanted.test(await shape()), {
    within: 90_000,
    why: () => [`the peers are ${wanted}`, shape()],
  })
}

/** Adds a line to the section `node` of a host's configuration. */
export function describe({ host }: Server, line: string): void {
  host.writeFile(SETTINGS, host.readFile(SETTINGS).replace(/^node:\n/m, `node:\n  ${line}\n`))
}

/** Returns the token of a new invitation. */
export async function tokenOf(server: Server): Promise<string> {
  return /cstjoin\S+/.exec(await until(() => server.must('invite')))?.[0] ?? ''
}
