import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { PoolStatus } from '../../../../../providers/projects/data/standby/status.ts'
import { snapshotsIn } from '../../../../../providers/projects/model/snapshots.ts'
import type { PoolReport } from '../../../../../providers/projects/model/standby.ts'
import { runInProcess } from '../../../cli/run.ts'
import { host } from '../api/fixtures.ts'
import { projectServer, requestOf, WITH_DB } from '../api/server.ts'

export const PLACES = { 'volume:db': { volume: 'shop_db' } }

export function poolWith(snapshots: readonly string[], more: Partial<PoolStatus> = {}): PoolStatus {
  return {
    path: '/pool',
    snapshots: snapshotsIn(snapshots),
    space: null,
    ageMs: null,
    receivedBytes: null,
    pauseMs: null,
    ...more,
  }
}

/** The real commands against the real routes. A test plays the scheduler and the hosts. */
export async function site(t: Test, more: Parameters<typeof projectServer>[1] = {}) {
  const server = await projectServer(t, more)
  const { root, world, record } = server
  const folder = t.testdir()
  const env = { CONSTELLATION_HTTP_ADDR: `unix://${root.socketPath}`, HOME: folder }
  const reportPool = (node: string, more: Partial<PoolReport> = {}): void => {
    const sound = {
      newestEpoch: 1,
      liveEpoch: 0,
      currentEpoch: 1,
      copiedAtMs: null,
      problem: null,
      unsent: [],
      isTight: false,
    }
    const report = { project: 'shop', node, pool: record().standby?.pool ?? '', ...sound, ...more }
    world.poolReports = [...world.poolReports.filter((each) => each.node !== node), report]
  }
  return {
    ...server,
    reportPool,
    cli: (line: string, typed?: string) =>
      runInProcess(line.split(' '), { env, ...(typed && { input: typed, isTyped: true }) }),
    deploy(flags: string, compose = WITH_DB) {
      writeFileSync(join(folder, 'compose.yaml'), compose)
      return runInProcess(['deploy', folder, '--name', 'shop', ...flags.split(' ')], { env })
    },
    /** Runs `shop` on n1, with a current copy on n2 and a manual takeover. */
    async protect(): Promise<void> {
      const request = requestOf(WITH_DB, { standby: { on: 'n2', takeover: 'manual' } })
      await server.run(request, { homes: [{ node: 'n1', places: PLACES }] })
      for (const node of ['n1', 'n2']) await server.report(node, { prepared: [1] })
      reportPool('n1', { liveEpoch: 1, currentEpoch: null })
      reportPool('n2')
    },
    lose(node: string): void {
      world.nodes = world.nodes.map((each) =>
        each.name === node ? host(node, { status: 'lost', isAlive: false }) : each,
      )
    },
  }
}
