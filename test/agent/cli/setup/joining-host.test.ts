import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import t, { type Test } from 'tap'
import { CliIo } from '../../../../agent/cli/io.ts'
import { findSetup } from '../../../../agent/cli/joining/options.ts'
import { HostSetup } from '../../../../agent/cli/setup/host-setup.ts'
import { proposeLike } from '../../../../agent/cli/setup/joining-host.ts'
import { refusal } from '../../../../agent/cluster/joining/errors.ts'
import type { FeatureSetup, SetupChoices } from '../../../../agent/contract/setup.ts'
import { TABLES } from '../../tables.ts'

const ADDRESS = { host: '127.0.0.1', port: 1 }
const INVITER = { docker: true, traefik: true, image: 'own:1', 'of-a-later-release': true } as const

/** Proposes on a terminal at which `typed` is typed, and returns what would then be set up. `image` and `route` offer nothing. */
async function propose(
  t: Test,
  inviter: SetupChoices,
  typed: string,
  { hasPort80 = true, isTTY = true } = {},
) {
  const done: string[] = []
  const setups = ['docker', 'projects', 'traefik', 'image', 'route', 'open-ports'].map(
    (flag): FeatureSetup => ({
      flags: [{ name: flag, title: flag, description: `sets ${flag} up` }],
      load: async () => ({
        offer: async () => (['image', 'route'].includes(flag) ? null : { flag, effect: 'is useful' }),
        async plan(choices) {
          if (!(flag in choices)) return null
          if (flag === 'traefik' && !hasPort80) throw refusal('port 80 is in use')
          if (flag === 'image' && !choices.traefik) throw refusal('needs --traefik')
          return { prepare: async () => void done.push(`${flag}=${choices[flag]}`) }
        },
      }),
    }),
  )
  let shown = ''
  const screen = { isTTY, write: (text: unknown) => (shown += text) }
  const stdin = Object.assign(new PassThrough(), { isTTY })
  stdin.write(typed)
  const io = new CliIo({ env: {}, stdin, stdout: screen, stderr: screen }, { ...TABLES, setups })
  const config = join(t.testdir({ 'c.yaml': 'data_dir: data\n' }), 'c.yaml')
  const steps = new HostSetup({ choices: {} }, await findSetup({ config }, io), setups)
  const place = { listen: ADDRESS, advertise: ADDRESS }
  await proposeLike(inviter, { steps, place, ...(typed === '' && { answerMs: 50 }) }, io)
  await steps.check(false)
  await steps.prepare()
  return { done, shown }
}

t.test('join proposes what the inviting host has, and the ports of its own firewall', async (t) => {
  const { done, shown } = await propose(t, { ...INVITER, route: true }, '\n')
  t.strictSame(done, ['docker=true', 'traefik=true', 'image=own:1', 'route=true', 'open-ports=true'])
  t.match(shown, /image +own:1\n +route +sets route up\n.*Go ahead\?/s)
})

t.test('what this host cannot have is left out, with all that depends on it', async (t) => {
  const { done, shown } = await propose(t, INVITER, 'y\n', { hasPort80: false })
  t.strictSame(done, ['docker=true', 'open-ports=true'])
  t.match(shown, /Left out:\n +traefik +port 80 is in use\n +image +needs --traefik/)
})

t.test('an invitation of an earlier release still gets the firewall opened', async (t) => {
  t.strictSame((await propose(t, {}, '\n')).done, ['open-ports=true'])
})

for (const [what, typed] of [
  ['a person who declines', 'n\n'],
  ['a script with a terminal that never answers', ''],
] as const) {
  t.test(`${what} gets only the agent`, async (t) => {
    const { done, shown } = await propose(t, INVITER, typed)
    t.strictSame(done, [])
    t.match(shown, /Joining with only the agent/)
  })
}

t.test('without a terminal nothing is proposed', async (t) => {
  t.strictSame(await propose(t, INVITER, 'y\n', { isTTY: false }), { done: [], shown: '' })
})
