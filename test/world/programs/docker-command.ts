/* The command `docker`, in the forms with which `--traefik` starts and stops its container. It has no plugins. */

import { buffer } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import type Docker from 'dockerode'
import { dockerClient } from '../../../discovery/health/probes/docker-client.ts'
import type { Host } from '../kernel/host.ts'
import type { Process } from '../kernel/process.ts'

/** Does the work of one form, and answers what it prints. `found` has the groups of its pattern. */
type Form = (docker: Docker, found: readonly string[], process: Process) => Promise<unknown>

const ONE = { type: 'string' } as const
const MANY = { type: 'string', multiple: true } as const
const RUN_OPTIONS = {
  ...{ detach: { type: 'boolean' }, rm: { type: 'boolean' } },
  ...{ name: ONE, network: ONE, userns: ONE, restart: ONE, entrypoint: ONE },
  ...{ 'stop-timeout': ONE, 'log-driver': ONE, 'log-opt': MANY, 'security-opt': MANY },
  ...{ label: MANY, env: MANY, volume: MANY, 'cap-add': MANY, 'cap-drop': MANY },
} as const

const FORMS: readonly (readonly [RegExp, Form])[] = [
  [
    /^ps --all --format {{\.Names}}$/,
    async (docker) =>
      (await docker.listContainers({ all: true })).map(({ Names }) => Names[0]?.slice(1)).join('\n'),
  ],
  [/^container inspect (\S+)$/, async (docker, [id = '']) => [await docker.getContainer(id).inspect()]],
  [/^image inspect (\S+)$/, async (docker, [name = '']) => [await docker.getImage(name).inspect()]],
  [/^pull --quiet (\S+)$/, (docker, [name = '']) => pull(docker, name)],
  [/^run /, (docker, _, process) => run(docker, process)],
  [/^logs --tail 1 (\S+)$/, (docker, [id = '']) => logOf(docker.getContainer(id), { tail: 1 })],
  [/^restart (\S+)$/, naming((container) => container.restart())],
  [/^stop (\S+)$/, naming((container) => container.stop())],
  [/^rm --force (\S+)$/, naming((container) => container.remove({ force: true }))],
  [
    /^update --restart always (\S+)$/,
    naming((container) => container.update({ RestartPolicy: { Name: 'always' } })),
  ],
]

/** Installs `docker`. */
export function installDockerCommand(host: Host): void {
  host.install('/usr/bin/docker', async (args, process) => {
    const fail = (text: string): number => {
      process.stderr.write(`${text}\n`)
      return 1
    }
    if (args[0] === 'compose') return fail("docker: 'compose' is not a docker command.")
    const [, path = '', line = ''] = /^--host unix:\/\/(\S+) (.*)/s.exec(args.join(' ')) ?? []
    const [pattern, form] =
      FORMS.find(([each]) => each.test(line)) ?? host.world.refuse(`docker ${args.join(' ')}`)
    try {
      const result = await form(await dockerClient({ path }), pattern.exec(line)?.slice(1) ?? [], process)
      process.stdout.write(`${typeof result === 'string' ? result : JSON.stringify(result)}\n`)
      return 0
    } catch (error) {
      return fail(`Error response from daemon: ${(error as Error).message}`)
    }
  })
}

/** Returns a form that changes a container, and prints its name. */
function naming(change: (container: Docker.Container) => Promise<unknown>): Form {
  return (docker, [id = '']) => change(docker.getContainer(id)).then(() => id)
}

async function pull(docker: Docker, name: string): Promise<string> {
  const failure = /"error":"(.*)"/.exec(String(await buffer(await docker.pull(name))))
  if (failure !== null) throw new Error(failure[1])
  return name
}

async function run(docker: Docker, { argv, host }: Process): Promise<string> {
  const args = argv.slice(argv.indexOf('run') + 1)
  const { tokens } = parseArgs({ args, options: RUN_OPTIONS, strict: false, tokens: true })
  const imageAt = tokens.find(({ kind }) => kind === 'positional')?.index
  const unknown = tokens.find(
    (token) => token.kind === 'option' && token.index < Number(imageAt) && !(token.name in RUN_OPTIONS),
  )
  if (unknown !== undefined) host.world.refuse(`docker run ${args[unknown.index]}`)
  const { values } = parseArgs({ args: args.slice(0, imageAt), options: RUN_OPTIONS })
  const [Image, ...Cmd] = args.slice(imageAt)
  const pairs = (list: readonly string[] = []) => Object.fromEntries(list.map((each) => each.split(/=(.*)/s)))
  const container = await docker.createContainer({
    ...{ name: values.name, Image, Cmd, Env: values.env, Labels: pairs(values.label) },
    ...(values.entrypoint && { Entrypoint: [values.entrypoint] }),
    ...(values['stop-timeout'] && { StopTimeout: Number(values['stop-timeout']) }),
    HostConfig: {
      ...{ NetworkMode: values.network, UsernsMode: values.userns, Binds: values.volume },
      ...{ CapAdd: values['cap-add'], CapDrop: values['cap-drop'], SecurityOpt: values['security-opt'] },
      RestartPolicy: { Name: values.restart ?? 'no' },
      LogConfig: { Type: values['log-driver'] ?? '', Config: pairs(values['log-opt']) },
    },
  })
  await container.start()
  if (values.detach) return container.id
  const { StatusCode } = await container.wait()
  const printed = await logOf(container)
  if (values.rm) await container.remove({ v: true })
  if (StatusCode !== 0) throw new Error(printed)
  return printed
}

/** Each piece of a log has a header of eight bytes, of which the last four are its length. */
async function logOf(container: Docker.Container, more: { readonly tail?: number } = {}): Promise<string> {
  let rest = Buffer.from(await container.logs({ stdout: true, stderr: true, ...more }))
  let text = ''
  for (; rest.length > 0; rest = rest.subarray(8 + rest.readUInt32BE(4)))
    text += rest.subarray(8, 8 + rest.readUInt32BE(4))
  return text.trimEnd()
}
