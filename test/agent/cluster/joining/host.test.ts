import { chmodSync, chownSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { candidates } from '../../../../agent/cluster/joining/host/address.ts'
import { Installation } from '../../../../agent/cluster/joining/host/installation.ts'
import { identityFor, moveIn } from '../../../../agent/cluster/joining/host/move-in.ts'
import { checkDispensable, inspect } from '../../../../agent/cluster/joining/host/own-data.ts'
import { firstRing } from '../../../../discovery/keyring/ring.ts'
import { type Fixture, fixturePath, writeFiles } from '../../../real/upgrade/stored/fixture.ts'
import { TABLES } from '../../tables.ts'

const SHIPPED = readFileSync(new URL('../../../../systemd/constellation.yaml', import.meta.url), 'utf8')
const changes = {
  'cluster.join': ['10.0.0.1:7946'],
  'cluster.bootstrap_expect': null,
  'mesh.listen': '[fd00::2]:7946',
  'node.name': '007',
}

async function joinWith(config: string): Promise<string | null> {
  const installation = new Installation({ config }, { env: {}, tables: TABLES })
  const identity = await identityFor(installation.config.dataDir, 'tag')
  return await moveIn(installation, { identity, ring: firstRing(new Uint8Array(32)), changes })
}

t.test('a configuration of any form is changed and keeps its comments', async (t) => {
  const config = join(t.testdir(), 'c.yaml')
  for (const text of [
    SHIPPED,
    '',
    '# only this\n',
    '---\n# only this\n',
    'mesh:\n  # none\ncluster:\n',
    '{"cluster":{"bootstrap_expect":3}}',
  ]) {
    writeFileSync(config, text)
    const installation = new Installation({ config }, { env: {}, tables: TABLES })
    t.ok(await installation.configure(changes))
    const cluster = { join: [{ host: '10.0.0.1' }], bootstrapExpect: 0 }
    t.has(installation.reread().config, {
      cluster,
      node: { name: '007' },
      mesh: { listen: { host: 'fd00::2' } },
    })
    t.same(readFileSync(config, 'utf8').match(/#.*/g), text.match(/#.*/g))
    t.notOk(await installation.reread().configure(changes))
  }
  const overridden = new Installation(
    { config },
    { env: { CONSTELLATION_MESH_LISTEN: '127.0.0.1:1' }, tables: TABLES },
  )
  await t.rejects(overridden.edited(changes), /CONSTELLATION_MESH_LISTEN would override/)
})

t.test('what the configuration names stays in the data directory', async (t) => {
  const text = 'data_dir: .\nproviders: { files: { directory: services } }'
  const base = t.testdir({ 'c.yaml': text, services: {}, raft: {}, 'services.json': '' })
  const aside = await joinWith(join(base, 'c.yaml'))
  t.same(readdirSync(aside ?? ''), ['constellation.yaml', 'raft', 'services.json'])
})

t.test('what the settings of a feature name stays there too', async (t) => {
  const text = 'data_dir: .\nnotify: { gotify: { url: "http://127.0.0.1:1", token_file: gotify.token } }'
  const base = t.testdir({ 'c.yaml': text, 'gotify.token': 'secret', raft: {} })
  const aside = await joinWith(join(base, 'c.yaml'))
  t.same(readdirSync(aside ?? ''), ['constellation.yaml', 'raft'])
})

t.test('the copy of a configuration in UTF-16 has the same bytes', async (t) => {
  const bytes = Buffer.from('\ufeffdata_dir: data # für alle', 'utf16le')
  const aside = await joinWith(join(t.testdir({ 'c.yaml': bytes, data: { raft: {} } }), 'c.yaml'))
  t.strictSame(readFileSync(join(aside ?? '', 'constellation.yaml')), bytes)
})

t.test(
  'root writes files that the agent can read',
  { skip: process.getuid?.() !== 0 && 'needs root' },
  async (t) => {
    const base = t.testdir({ 'c.yaml': 'data_dir: data', data: {} })
    for (const path of ['.', 'c.yaml']) chownSync(join(base, path), 0, 4321)
    chmodSync(join(base, 'c.yaml'), 0o640)
    chownSync(join(base, 'data'), 1234, 4321)
    await joinWith(join(base, 'c.yaml'))
    const found = ['c.yaml', 'cluster.key', 'data/identity.key'].map((path) => statSync(join(base, path)))
    t.same(
      found.map(({ uid, gid, mode }) => `${uid}:${gid} ${(mode & 0o777).toString(8)}`),
      ['0:4321 640', '0:4321 640', '1234:4321 600'],
    )
  },
)

t.test(
  'the copy of a log that a killed command left is removed',
  { skip: process.platform !== 'linux' && 'needs /proc' },
  async (t) => {
    const living = `constellation-log-${process.pid}-abcdef`
    const base = t.testdir({ 'constellation-log-99999999-abcdef': { raft: {} }, [living]: {} })
    const { TMPDIR } = process.env
    process.env.TMPDIR = base
    await inspect(base).finally(() => {
      if (TMPDIR === undefined) delete process.env.TMPDIR
      else process.env.TMPDIR = TMPDIR
    })
    t.same(readdirSync(base), [living])
  },
)

t.test('a host does not leave its certificates behind unasked', async (t) => {
  const base = t.testdir({
    with: { 'secrets.json': '[["certificate/a.example.com",null]]' },
    without: { 'secrets.json': '[]' },
  })
  const [held, none] = await Promise.all(['with', 'without'].map((name) => inspect(join(base, name))))
  t.throws(() => checkDispensable(held, base, false), /with certificates.*certificates export.*--discard-own/)
  t.doesNotThrow(() => checkDispensable(held, base, true))
  t.doesNotThrow(() => checkDispensable(none, base, false))
})

t.test('a host does not leave its projects behind unasked', async (t) => {
  const dataDir = t.testdir()
  const { stages }: Fixture = JSON.parse(readFileSync(fixturePath('7058a409'), 'utf8'))
  writeFiles(dataDir, stages.raft.dataDir)
  const held = { ...(await inspect(dataDir)), others: [], keys: 0, services: 0, secrets: 0 }
  t.throws(() => checkDispensable(held, dataDir, false), /with the projects shop\..*--discard-own/)
  t.doesNotThrow(() => checkDispensable(held, dataDir, true))
})

t.test('private addresses come before public ones, and bridges of containers never', async (t) => {
  const chosen = (more: Record<string, string>): string[] => {
    const all = {
      lo: '127.0.0.1',
      'br-0123456789ab': '172.18.0.1',
      eth8: 'fe80::1',
      eth9: '2001:db8::1',
      ...more,
    }
    return candidates(Object.entries(all).map(([device, ip]) => ({ device, ip }))).map(({ device }) => device)
  }
  t.same(chosen({}), ['eth9'])
  t.same(chosen({ eth0: '203.0.113.7' }), ['eth0'])
  t.same(chosen({ eth0: '203.0.113.7', vmbr0: '192.168.1.2', tailscale0: '100.64.0.3' }), [
    'vmbr0',
    'tailscale0',
  ])
})

t.test('settings may need the key that is about to be written', async (t) => {
  const text = 'data_dir: data\ntls: { auto: true }\ncluster: { bootstrap_expect: 3 }'
  const config = join(t.testdir({ 'c.yaml': text, data: {} }), 'c.yaml')
  await joinWith(config)
  t.match(readFileSync(config, 'utf8'), /auto: true.*key_file/s)
})

t.test('other values stay as they were typed, and so does the comment of a removed one', async (t) => {
  const text = 'cluster:\n  name: 007\n  # three\n  bootstrap_expect: 3\n'
  const config = join(t.testdir({ 'c.yaml': text }), 'c.yaml')
  const edited = await new Installation({ config }, { env: {}, tables: TABLES }).edited(changes)
  t.match(edited, '  name: 007\n')
  t.match(edited, '# three')
})
