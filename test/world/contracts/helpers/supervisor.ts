import t from 'tap'
import { DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import { CommandHelpers } from '../../../../providers/helpers/commands.ts'
import { type RootCommand, USAGE_LINE } from '../../../../providers/helpers/root-command.ts'
import { log, type TestEngine } from '../../../providers/projects/data/on-engines/helpers.ts'
import { RealEngine } from '../../../real/docker/engine.ts'
import { onTwoHosts } from '../../scenes/data/site.ts'
import { outcome } from '../contract.ts'

const VALUE = 'two\nlines, a \\n that is none, = and $(id)'

/** Runs commands in helper containers, and returns how they have ended. */
async function observe(engine: TestEngine): Promise<unknown[]> {
  const helpers = new CommandHelpers(
    { name: 'contract', owner: 'n1' },
    { node: 'n1', runtimeDir: engine.folder },
    { engine: new DockerEngine({ address: { kind: 'unix', path: engine.socket } }), log },
  )
  const run = (order: RootCommand, endsAtUsage = false) =>
    outcome(async () => {
      const [ended, printed] = [new AbortController(), { out: '', err: '' }]
      const onComplaint = (line: string): void => {
        if (!USAGE_LINE.test(line)) printed.err += line.replace(/^sh: \d+: /, '')
        else if (endsAtUsage) ended.abort(new Error('interrupted'))
      }
      const onOutput = (bytes: Buffer): void => {
        printed.out += bytes
      }
      return { code: await helpers.run(order, { onOutput, onComplaint }, ended.signal), ...printed }
    })
  return [
    await run({ command: ['printenv', 'VALUE'], env: { VALUE } }),
    await run({ command: ['du', '-skc', '/gone'] }),
    await run({ command: ['no-such-program'] }),
    await run({ command: ['sleep', '600'] }, true),
    await engine.ask('GET /containers/json?all=true'),
  ]
}

t.setTimeout(300_000)
const real = new RealEngine('docker', ['--iptables=false', '--ip-forward=false'])
t.teardown(() => real.close())
await real.start()
const seen = await observe(real)

onTwoHosts('variables, output, exit codes, signs of life and an interruption', async (t, { n1 }) => {
  n1.host.install('/usr/bin/printenv', async ([name = ''], { env, stdout }) => {
    stdout.write(`${env[name]}\n`)
    return 0
  })
  t.match(seen[0], { code: 0, out: VALUE })
  t.strictSame(await observe(n1.engine), seen, 'the world does as the real machine does')
})
