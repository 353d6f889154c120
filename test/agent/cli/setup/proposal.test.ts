import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import { CliIo } from '../../../../agent/cli/io.ts'
import { findSetup } from '../../../../agent/cli/joining/options.ts'
import { setUpFirstHost } from '../../../../agent/cli/setup/first-host.ts'
import { laterCommand, proposalLines } from '../../../../agent/cli/setup/proposal.ts'
import { refusal } from '../../../../agent/cluster/joining/errors.ts'
import { alternativesTo } from '../../../../agent/cluster/joining/host/address.ts'
import type { FeatureSetup, SetupOffer } from '../../../../agent/contract/setup.ts'
import { TABLES } from '../../tables.ts'

const CONFIG = 'data_dir: data\nmesh: { advertise: "127.0.0.1:1", listen: "127.0.0.1:1" }\n'
const RESULT = 'Only agents on this machine reach this one at 127.0.0.1:1.\n'
const STARTS = 'the agent would start now'
/** This unit ends `init` after all that precedes the start of the agent. The lab's group `readme` tests the rest. */
const UNIT = {
  wasActive: false,
  run: () => Promise.reject(new Error(STARTS)),
  property: async () => '',
  reread: async () => {},
}
/** The features of the test by their flags. `bridge` offers nothing, and the plan of `broken` refuses the host. */
const OFFERS: Record<string, Partial<SetupOffer> | null> = {
  access: {},
  docker: {},
  routes: { needs: 'traefik' },
  traefik: { obstacle: 'port 80 is in use' },
  broken: {},
  bridge: null,
}

/** Runs `init` on a terminal at which `typed` is typed, or without it in a script. */
async function init(t: Test, options: object, typed?: string) {
  const done: string[] = []
  const setups = Object.entries(OFFERS).map(
    ([flag, offer]): FeatureSetup => ({
      flags: [{ name: flag, title: flag, description: '' }],
      load: async () => ({
        offer: async () => offer && { flag, effect: 'is useful', ...offer },
        async plan(choices, host) {
          if (!(flag in choices)) return null
          if (flag === 'broken') throw refusal('the host lacks a part')
          return { prepare: () => host.change(['add', 'Added'], flag, async () => done.push(flag)) }
        },
      }),
    }),
  )
  let shown = ''
  const isTTY = typed !== undefined
  const screen = { isTTY, write: (text: unknown) => (shown += text) }
  const stdin = Object.assign(Readable.from([typed ?? '']), { isTTY })
  const io = new CliIo({ env: {}, stdin, stdout: screen, stderr: screen }, { ...TABLES, setups })
  const folder = t.testdir({ 'c.yaml': CONFIG })
  const config = join(folder, 'c.yaml')
  const setup = { ...(await findSetup({ config, ...options }, io)), unit: UNIT }
  const end = await setUpFirstHost({ isBare: true, ...options }, setup, io).catch(({ message }) => message)
  const isUntouched = readdirSync(folder).length === 1 && readFileSync(config, 'utf8') === CONFIG
  return { done, shown, end, isUntouched }
}

const PROPOSAL = `This sets up:
  agent           runs as a service; hosts that you add later reach it at 127.0.0.1:1
  access          is useful
  docker          is useful
Left out:
  routes          needs --traefik
  traefik         port 80 is in use
  broken          the host lacks a part
`

t.test('a terminal gets the proposal and one question, and --yes takes the same in a script', async (t) => {
  const taken = { done: ['access', 'docker'], end: STARTS, isUntouched: false }
  t.strictSame(await init(t, {}, '\n'), { ...taken, shown: `${PROPOSAL}Go ahead? [Y/n]\n${RESULT}` })
  t.strictSame(await init(t, { yes: true }), { ...taken, shown: PROPOSAL + RESULT })
  t.strictSame(await init(t, { yes: true }, 'n\n'), { ...taken, shown: PROPOSAL + RESULT })
  t.match(await init(t, {}, 'perhaps\r\n YES \r\n'), { ...taken, shown: /Type y or n\.\nOnly/ })
})

t.test('declining, or the end of the input, changes nothing', async (t) => {
  for (const typed of ['n\n', 'No\n', '', 'perhaps\n'])
    t.match(await init(t, {}, typed), { isUntouched: true, end: /nothing was changed.*--access --docker$/ })
})

t.test('a script without --yes, and a terminal with flags, get only what they name', async (t) => {
  const plain = { done: [], shown: RESULT, end: STARTS, isUntouched: false }
  t.strictSame(await init(t, {}), plain)
  t.strictSame(await init(t, { access: false }, '\n'), plain)
  t.strictSame(await init(t, { docker: true }, '\n'), { ...plain, done: ['docker'] })
})

t.test('flags change the proposal of --yes, and one that the host cannot have fails', async (t) => {
  t.strictSame((await init(t, { yes: true, bridge: true, access: false })).done, ['docker', 'bridge'])
  t.match(await init(t, { yes: true, broken: true }), { end: 'the host lacks a part', isUntouched: true })
})

t.test('--verbose prints each change', async (t) => {
  t.match(
    (await init(t, { yes: true, verbose: true })).shown,
    /cluster key.*\nAdded access\.\nAdded docker\./,
  )
})

t.test('the proposal names the other addresses of a rented server, but no bridge', async (t) => {
  const devices = { lo: '127.0.0.1', eth0: '203.0.113.5', eth1: '10.0.0.2', docker0: '172.17.0.1' }
  const others = alternativesTo(
    '10.0.0.2',
    Object.entries(devices).map(([device, ip]) => ({ device, ip })),
  )
  const lines = proposalLines({ choices: {}, included: [], leftOut: [] }, [], {
    address: '10.0.0.2:7946',
    others,
  })
  t.equal(lines.at(-1)?.trim(), 'this host also has 203.0.113.5 (eth0); choose with --advertise')
})

t.test('the command for a Traefik that was left out opens its ports too', async (t) => {
  const leftOut = [{ flag: 'traefik', effect: '' }]
  t.equal(
    laterCommand({ choices: { 'open-ports': true }, included: [], leftOut }),
    'sudo constellation setup --traefik --open-ports',
  )
})
