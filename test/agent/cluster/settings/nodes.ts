import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import type { Test } from 'tap'
import { announce } from '../../../../agent/cluster/settings/announcement.ts'
import { ClusterSettings } from '../../../../agent/cluster/settings/cluster-settings.ts'
import { NodeSettings } from '../../../../agent/cluster/settings/node-settings.ts'
import { readSeen, type SettingsRecord } from '../../../../agent/cluster/settings/record.ts'
import { RecordFollower } from '../../../../agent/cluster/settings/record-follower.ts'
import type { Config } from '../../../../agent/config/types.ts'
import { NodeReports } from '../../../../discovery/mesh/reports.ts'
import { inProcess } from '../../cli/run.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'
import { harness, listen } from '../../http/harness.ts'
import { loadConfig } from '../../tables.ts'

/** A record with these values. */
export function recordOf(values: Readonly<Record<string, unknown>>): SettingsRecord {
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [name, { value, setBy: 'a test', setAt: 'noon' }]),
  )
}

/** The configuration of a node with this file, which is written into its data directory. */
export function configOf(folder: string, yaml: string, name = 'n1'): Config {
  const file = join(folder, name, 'c.yaml')
  mkdirSync(join(folder, name), { recursive: true })
  writeFileSync(file, `${yaml}\ndata_dir: .\n`)
  return loadConfig({ file, flags: {}, env: {}, hostname: name })
}

/** Voters n1, n2, … with these files on one state, and the command line against n1. */
export async function nodesWith(t: Test, ...files: readonly string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'constellation-settings-'))
  const client = new FakeConsensus()
  const configs = files.map((yaml, i) => configOf(folder, yaml, `n${i + 1}`))
  const members = configs.map((own) => ({
    id: own.node.name,
    name: own.node.name,
    status: 'alive',
    meta: { settings: announce(own) },
  }))
  const status = { ...client.status(), peers: members.map(({ id }) => ({ id, voter: true })) }
  client.status = () => status
  const handlers = new Map()
  const nodes = []
  for (const [i, own] of configs.entries()) {
    const id = own.node.name
    const lines: string[] = []
    const log = pino({ level: 'warn' }, { write: (line) => lines.push(JSON.parse(line).msg) })
    const settings = new NodeSettings(own, {}, { log })
    const mesh = {
      id,
      onRequest: (_channel, handler) => handlers.set(id, handler),
      request: (peer, _channel, payload) => handlers.get(peer)(id, payload),
    }
    const membership = { local: () => members[i], members: () => members }
    const cluster = new ClusterSettings({
      settings,
      reports: new NodeReports({ mesh }),
      membership,
      client,
      wall: () => 0,
    })
    const follower = new RecordFollower(readSeen(own.dataDir, t.fail), { client, settings, log })
    await follower.start()
    nodes.push({ settings, cluster, follower, lines, log })
  }
  const { app } = harness({ consensus: client, settings: nodes[0].cluster })
  const address = `127.0.0.1:${await listen(app)}`
  t.teardown(async () => {
    await Promise.all([app.close(), ...nodes.map(({ follower }) => follower.stop())])
    rmSync(folder, { recursive: true })
  })
  const run = (line: string, ...more: string[]) =>
    inProcess(...line.split(' '), ...more, '--http-addr', address)
  return { folder, client, status, members, handlers, nodes, app, address, run }
}
