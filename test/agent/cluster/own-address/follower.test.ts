import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import t, { type Test } from 'tap'
import { AddressFollower } from '../../../../agent/cluster/own-address/follower.ts'
import { followed } from '../../../../agent/cluster/own-address/record.ts'
import type { Config } from '../../../../agent/config/types.ts'
import { lackingFindings } from '../../../../agent/findings/rules/own-address.ts'
import { loadConfig, withOptions } from '../../tables.ts'
import { at } from './addresses.ts'

const MESH = { mesh: { listen: '10.0.0.2:7946' } }

/** A host whose addresses, clock and configuration the test sets. */
function hostWith(t: Test, settings: object = MESH) {
  const dataDir = mkdtempSync(join(tmpdir(), 'cst-address-'))
  const host = {
    dataDir,
    settings,
    addresses: ['10.0.0.2'],
    nowMs: 0,
    answers: undefined as string | undefined,
    own(): Config {
      const file = join(dataDir, 'c.yaml')
      const base = { node: { name: 'n2' }, data_dir: dataDir, cluster: { key_file: 'absent.key' } }
      writeFileSync(file, JSON.stringify({ ...base, ...host.settings }))
      return loadConfig({ file, flags: {}, env: {}, hostname: 'n2', isKeyOptional: true })
    },
    async open(): Promise<AddressFollower> {
      await last?.flush()
      const addresses = () => host.addresses.map((each) => at(each))
      const isForeign = async (ip: string) =>
        !/^(127|0)\./.test(ip) && !addresses().some((each) => each.ip === ip)
      last = await AddressFollower.open(host.own(), {
        log: pino({ enabled: false }),
        now: () => host.nowMs,
        network: { addresses, isForeign },
        whoAnswers: async () => host.answers,
      })
      return last
    },
    /** Gives the host these addresses for so many seconds. True if `step` said so meanwhile. */
    async has(addresses: readonly string[], seconds: number, step: () => Promise<boolean>): Promise<boolean> {
      host.addresses = [...addresses]
      for (let second = 0; second < seconds; second++, host.nowMs += 1000) if (await step()) return true
      return false
    },
  }
  let last: AddressFollower | undefined
  t.teardown(async () => {
    await last?.flush()
    rmSync(dataDir, { recursive: true })
  })
  return host
}

async function moved(t: Test, settings: object = MESH) {
  const host = hostWith(t, settings)
  const follower = await host.open()
  await follower.look()
  t.ok(await host.has(['10.0.0.12'], 5, () => follower.look()), 'it moves')
  return { host, follower }
}

t.test('each setting with the old address follows, and no other', async (t) => {
  const { host } = await moved(t, {
    mesh: { listen: '10.0.0.2:7946', advertise: '203.0.113.5:7000' },
    cluster: { key_file: 'absent.key', join: ['10.0.0.2:7946'] },
    http: { listen: '10.0.0.2:8500' },
    dns: { listen: '10.0.0.20:53' },
    providers: { docker: { address: '10.0.0.2' } },
  })
  t.has(withOptions(followed(host.own())), {
    mesh: { listen: { host: '10.0.0.12', port: 7946 }, advertise: { host: '203.0.113.5', port: 7000 } },
    cluster: { join: [{ host: '10.0.0.2' }] },
    http: { listen: { host: '10.0.0.12', port: 8500 } },
    dns: { listen: { host: '10.0.0.20' } },
    providers: { docker: { address: '10.0.0.12' } },
  })
})

t.test('on all interfaces, an advertised address follows only if the host had it', async (t) => {
  const { host } = await moved(t, { mesh: { listen: '0.0.0.0:7946', advertise: '10.0.0.2:7946' } })
  t.has(followed(host.own()).mesh, { listen: { host: '0.0.0.0' }, advertise: { host: '10.0.0.12' } })
  host.settings = { mesh: { listen: '0.0.0.0:7946', advertise: '10.0.0.254:7946' } }
  const behindNat = await host.open()
  t.ok(await behindNat.mayStart())
  t.notOk(await host.has(['10.0.0.12'], 30, () => behindNat.look()))
  t.equal(await behindNat.survey(), null)
})

t.test('an address that is gone for a moment stays', async (t) => {
  const host = hostWith(t)
  const follower = await host.open()
  for (const addresses of [
    ['10.0.0.2'],
    ['10.0.0.12'],
    ['10.0.0.2'],
    ['10.0.0.12'],
    [],
    ['10.0.0.12'],
    ['10.0.0.13'],
  ])
    t.notOk(await host.has(addresses, 2, () => follower.look()), addresses.join())
})

t.test(
  'a new address may come shortly before the old one goes; an older one has its own purpose',
  async (t) => {
    for (const [seconds, isFollowed] of [
      [30, true],
      [90, false],
    ] as const) {
      await t.test(`${seconds} s`, async (t) => {
        const host = hostWith(t)
        const follower = await host.open()
        await follower.look()
        await host.has(['10.0.0.2', '10.0.0.12'], seconds, () => follower.look())
        await host.has(['10.0.0.2'], 1, () => follower.look())
        const next = await host.open()
        t.equal(await host.has(['10.0.0.12'], 60, () => next.mayStart()), isFollowed)
      })
    }
  },
)

t.test('the former address is known across restarts, until another member is met', async (t) => {
  const { host } = await moved(t)
  const again = await host.open()
  t.ok(await again.mayStart())
  t.equal(again.former, '10.0.0.2')
  again.met()
  t.equal((await host.open()).former, null)
})

t.test(
  'what the operator writes counts, and an address that the host never had is not replaced',
  async (t) => {
    const { host } = await moved(t)
    host.settings = { mesh: { listen: '10.0.0.22:7946' } }
    const follower = await host.open()
    t.ok(await follower.mayStart(), 'the start fails as before')
    t.notOk(await host.has(['10.0.0.12'], 30, () => follower.look()))
    t.equal(followed(host.own()).mesh.listen.host, '10.0.0.22')
    t.equal(follower.former, '10.0.0.12')
    t.match(lackingFindings(await follower.survey(), false), [
      { code: 'address-gone', seen: /mesh\.listen is 10\.0\.0\.22:7946, and it has 10\.0\.0\.12 \(eth0\)/ },
    ])
  },
)

t.test(
  'after an earlier release, only the member of that name follows, and never after its original answered',
  async (t) => {
    const host = hostWith(t)
    const known = (name: string): void => {
      const peers = [{ id: 'id2', name, address: '10.0.0.2:7946' }]
      writeFileSync(join(host.dataDir, 'peer-names.json'), JSON.stringify({ format: 1, peers }))
    }
    known('other')
    t.equal((await host.open()).record, null)
    known('n2')
    const clone = await host.open()
    host.answers = 'id2'
    t.notOk(await host.has(['10.0.0.12'], 1, () => clone.mayStart()))
    host.answers = undefined
    const later = await host.open()
    t.notOk(await host.has(['10.0.0.12'], 60, () => later.mayStart()))

    writeFileSync(join(host.dataDir, 'address.json'), '{"format":1,"configured":"10.0.0.2","ip":7}')
    host.answers = 'id1'
    const swapped = await host.open()
    t.ok(await host.has(['10.0.0.12'], 20, () => swapped.mayStart()), 'a damaged record counts as none')
  },
)

t.test('the other listen addresses are named too', async (t) => {
  const more = {
    http: { listen: '172.17.0.1:8500' },
    dns: { listen: '10.8.0.2:53' },
    tls: { auto: true, listen: '10.8.0.2:8501' },
  }
  const survey = await (await hostWith(t, { ...MESH, ...more }).open()).survey()
  t.match(lackingFindings(survey, false), [
    {
      code: 'cannot-listen',
      severity: 'fail',
      seen: /http\.listen is 172\.17\.0\.1:8500, tls\.listen is 10\.8\.0\.2:8501 and dns\.listen is 10\.8\.0\.2:53, and it has 10\.0\.0\.2/,
      remedy: /set `http.listen`, `tls.listen` and `dns.listen` to an address that it has in .*c\.yaml/,
    },
  ])
  t.match(lackingFindings(survey, true), [{ severity: 'warn' }])
})
