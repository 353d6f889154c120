import { execFileSync } from 'node:child_process'
import t from 'tap'
import { portFindings } from '../../../../../agent/features/projects/ports/findings.ts'
import { portForecast } from '../../../../../agent/features/projects/ports/forecast.ts'
import { completionOf } from '../../../../../agent/features/projects/ports/remedies.ts'
import { answerLines } from '../../../../../agent/features/what-if/lines.ts'
import { withKey } from '../api/server.ts'
import { FLOATING, portSite, publishing } from './site.ts'

const DATA = '    volumes: ["./data:/data"]\n'
const DNS = publishing('53:53/udp', '8080:80') + DATA
const MAIL = publishing('25:25', '587:587', '993:993') + DATA

/** A cluster whose hosts may add addresses, and in whose network a printer has 10.0.0.51. */
async function homeNetwork(test: typeof t) {
  const site = await portSite(test)
  const { world, context, records, cli } = site
  world.nodes = world.nodes.map((node, at) => ({ ...node, networks: [`10.0.0.${at + 1}/24`] }))
  Object.assign(context, {
    surveyAddress: async (address: string) => (address === '10.0.0.51' ? 'is in use' : null),
  })
  return {
    ...site,
    /** Has a shell split a printed command, and runs it. */
    run(printed: string, more = '') {
      const words = execFileSync('sh', ['-c', `printf '%s\\n' ${printed} ${more}`])
        .toString()
        .trim()
        .split('\n')
      return cli(words.slice(words.indexOf('deploy')).join(' '))
    },
    /** What `what-if n1` prints if the project goes to n2, and the floating address to `holder`. */
    whatIf(holder: string): string {
      const earlier = [
        { kind: 'address', name: FLOATING, outcome: 'moves', text: '', to: [holder] },
        { kind: 'project', name: 'shop', outcome: 'moves', text: '', to: ['n2'] },
      ] as const
      const forecast = portForecast(records(), world.floating, [], completionOf(context))
      const consequences = forecast({ remaining: new Set(['n2', 'n3']), hasQuorum: true }, earlier)
      const scenarios = [{ target: 'n1', hosts: ['n1'], verdict: 'survives', consequences } as const]
      return answerLines({ mayBeStale: false, alreadyDown: [], scenarios }).join('\n')
    },
  }
}

t.test('the plan says that a port stays behind, and prints a command with which it follows', async (t) => {
  const { deploy, run } = await homeNetwork(t)
  const { out } = await deploy('--dry-run --standby --domain a.example.com', DNS)
  t.match(out, /^Survives: partly; .* takes over by itself, but 53\/udp stays behind$/m)
  const [, printed = ''] = /ports follow the project; .*DHCP range:\n +(.*)/.exec(out) ?? []
  t.match(printed, /--standby --domain a.example.com --address 10.0.0.52$/, 'the printer keeps its address')
  const second = await run(printed)
  t.match(second.out, /53\/udp.*: at 10.0.0.52, the project's own address[\s\S]*^Survives: yes/m)
  t.notMatch(second.out, /stays behind|ports follow/)
  t.match(
    (await deploy('--dry-run --standby --forward none', DNS)).out,
    /^Survives: yes/m,
    'a choice is no gap',
  )
  t.match((await deploy('--dry-run', withKey(DNS, 'standby: true'))).out, /`address: "?10.0.0.51"?` gives/)
})

t.test('the answer to a refusal also has that command', async (t) => {
  const { deploy, run } = await homeNetwork(t)
  const { err } = await deploy('--dry-run --standby', `${DNS}    user: $UNSET\n`)
  const [, printed = ''] = /53\/udp.* would stay behind in a move\n.*:\n +(.*)/.exec(err) ?? []
  t.match(printed, /--allow-unset --address 10.0.0.52$/)
  t.match(await run(printed), { code: 0, out: /^Survives: yes/m })
})

t.test('no address is guessed beside a public one', async (t) => {
  const { deploy, world } = await homeNetwork(t)
  world.nodes = world.nodes.map((node, at) => ({ ...node, networks: [`203.0.113.${at + 1}/24`] }))
  world.floating = [{ address: '203.0.113.50', holder: 'n3' }]
  const { out } = await deploy('--dry-run --standby', DNS)
  t.match(out, /^Survives: partly/m)
  t.notMatch(out, /--address 203/)
})

t.test('what-if counts the ports in its headline, and has each complete remedy once', async (t) => {
  const { deploy, settle, whatIf, run, hold, context, records, world } = await homeNetwork(t)
  Object.assign(context, { surveyAddress: async () => null })
  await deploy('--detach --on n1', MAIL)
  await settle()
  for (const [before, after] of [
    ['n3', 'n2'],
    ['n3', 'n3'],
    ['n1', 'n3'],
  ] as const) {
    hold(before)
    t.match(whatIf(after), /^If n1 fails, 3 ports stay behind, but nothing else stays down\./)
  }
  const commands = [...whatIf('n3').matchAll(/fix: on n1, `(sudo constellation deploy .*?)`/g)].map(
    ([, each]) => each,
  )
  t.match(commands, [
    /compose.yaml --name shop --address 10.0.0.51$/,
    /--forward auto,25\/tcp,587\/tcp,993\/tcp$/,
  ])
  t.equal(commands.length, 2)
  hold('n3')
  t.match(portFindings(records(), world.floating, completionOf(context))[0]?.remedy, commands[0])
  for (const command of commands) {
    const { code, out } = await run(command, '--dry-run')
    t.equal(code, 0, command)
    t.match(out, /^Ports: +25\/tcp.*(own address|forwarded from)/m)
  }
})

t.test('a service on the network of its host is named', async (t) => {
  const { deploy, settle, whatIf } = await homeNetwork(t)
  const compose = `${publishing()}${DATA}  exporter: { image: app, network_mode: host }\n`
  const { out } = await deploy('--dry-run --standby', compose)
  t.match(out, 'any port: stays behind in a move, since "exporter" uses the network of its host')
  t.match(out, 'but any port of "exporter" stays behind')
  await deploy('--detach --on n1', compose)
  await settle()
  t.match(whatIf('n2'), /^If n1 fails, 1 port stays behind.*\n.*port of shop\/exporter/)
})

t.test('a port on loopback stays behind unless the project has a route', async (t) => {
  const { deploy, settle, whatIf } = await homeNetwork(t)
  const compose = publishing('127.0.0.1:8081:80') + DATA
  const planOf = async (flags) => (await deploy(`--dry-run ${flags}`, compose)).out
  const out = await planOf('--standby')
  t.match(out, /^Survives: partly; .* takes over by itself, but 8081\/tcp stays behind$/m)
  t.match(
    out,
    /8081\/tcp: stays behind in a move, since it is published only on 127.0.0.1\n.*proxy.*--domain/,
  )
  t.notMatch(out, /--address/, 'no address leads to that port')
  for (const flags of ['--standby --domain a.example.com', '--standby --forward none', '--on n1'])
    t.notMatch(await planOf(flags), /stays? behind/, flags)
  await deploy('--detach --on n1', compose)
  await settle()
  t.match(whatIf('n1'), /^If n1 fails, 1 port stays behind.*\n.*127.0.0.1:8081\/tcp.* only on n2\n.*--domain/)
})
