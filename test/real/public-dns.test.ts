// @long: run by `npm run test:long`

import { join } from 'node:path'
import t from 'tap'
import type { DnsResponse, PlanReport } from '../../providers/public-dns/keeper/requests.ts'
import { BIND_MISSING, startBind } from '../providers/public-dns/servers/bind.ts'
import { startCloudflare } from '../providers/public-dns/servers/cloudflare.ts'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import { runCommand } from './command.ts'
import { executable } from './executable.ts'
import { reservePorts } from './ports.ts'
import { FOREIGN, LATE_KEY, PAUSE_MS, SCENARIOS } from './public-dns/scenarios.ts'
import { Scene } from './public-dns/scene.ts'

const options = { skip: BIND_MISSING, timeout: 240_000 + PAUSE_MS }

t.test('three agents keep one zone in BIND and one at Cloudflare', options, async (t) => {
  const [bind, cloudflare] = await Promise.all([startBind(), startCloudflare({ zone: 'cloud.example' })])
  const zones = [bind, cloudflare]
  t.teardown(() => Promise.all(zones.map((each) => each.stop())))
  for (const each of zones) {
    await each.add(each.zone, 'TXT', 'v=spf1 -all')
    await each.add(`nas.${each.zone}`, 'A', FOREIGN)
    await each.add(`www.${each.zone}`, 'CNAME', each.zone)
  }
  const foreign = async () =>
    (await Promise.all(zones.map((each) => each.records())))
      .flat()
      .filter(({ name, value }) => !name.includes('_constellation.') && !value.startsWith('192.0.2.'))
      .map((record) => JSON.stringify(record))
      .sort()
  const before = await foreign()
  const scene = await Scene.start(t, {
    nodes: 3,
    bind,
    others: [cloudflare],
    env: (node, folder) => ({
      CONSTELLATION_PUBLIC_DNS_INTERVAL: '1s',
      CONSTELLATION_PROVIDERS_CLOUDFLARE_ZONE: cloudflare.zone,
      CONSTELLATION_PROVIDERS_CLOUDFLARE_TOKEN_FILE: cloudflare.options.tokenFile,
      CONSTELLATION_PROVIDERS_CLOUDFLARE_BASE_URL: cloudflare.options.baseUrl,
      ...(node === 'n1' ? { CONSTELLATION_PROVIDERS_RFC2136_KEY_FILE: join(folder, LATE_KEY) } : {}),
    }),
  })
  const plans = () => scene.cluster.agent('n1').json<DnsResponse<PlanReport>>('/api/v1/dns/plan')
  for (const [sentence, scenario] of Object.entries(SCENARIOS)) {
    await t.test(sentence, options, async (t) => {
      await scenario(t, scene)
      scene.network.heal()
      await scene.cluster.heal()
      await scene.right()
      await until(
        async () =>
          (await plans()).zones.every(({ error, changes }) => error === null && changes.length === 0),
        { why: plans },
      )
      t.strictSame(await foreign(), before, safety('no foreign record has changed'))
    })
  }
  t.strictSame(
    cloudflare.oracles,
    {
      idleWrites: [],
      emptiedNames: [],
      overBudget: [],
      duplicates: [],
      foreignChanges: [cloudflare.zone],
      staleWrites: [`pet.${cloudflare.zone}`],
    },
    'Cloudflare saw only the adoption that was asked for, and the one request that the test held back',
  )
})

t.test('the demonstration shows DNS following a killed and a vanished node', options, async (t) => {
  const ports = reservePorts()
  t.teardown(() => ports.release())
  const script = join(import.meta.dirname, '../../scripts/demo-failover.sh')
  // `timeout` ends it with a signal after which it still cleans up.
  const args = ['100', script, '--binary', await executable(), '--port', String(await ports.next())]
  const { code, out, err } = await runCommand('timeout', args, { timeoutMs: 110_000 })
  t.equal(code, 0, err)
  t.comment(out)
  const lines = [
    ...out.matchAll(/^n\d (was killed|vanished): .* after [\d.]+ s; token (\d+) before, (\d+) after$/gm),
  ]
  t.strictSame(
    lines.map(([, fault]) => fault),
    ['was killed', 'vanished'],
  )
  for (const [line, , before, after] of lines) t.ok(Number(after) >= Number(before), line)
})
