/* The commands of `docker` that start a process in a container, and what reads its output. */

import { buffer } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import type Docker from 'dockerode'
import type { Process } from '../../kernel/process.ts'

const [STDOUT, STDERR] = [1, 2]
const ONE = { type: 'string' } as const
const MANY = { type: 'string', multiple: true } as const
const RUN_OPTIONS = {
  ...{ detach: { type: 'boolean', short: 'd' }, rm: { type: 'boolean' } },
  ...{ name: ONE, network: ONE, userns: ONE, restart: ONE, entrypoint: ONE },
  ...{ 'stop-timeout': ONE, 'stop-signal': ONE, 'log-driver': ONE, 'log-opt': MANY, 'security-opt': MANY },
  ...{ label: MANY, env: MANY, 'cap-add': MANY, 'cap-drop': MANY },
  ...{ volume: { ...MANY, short: 'v' }, publish: { ...MANY, short: 'p' } },
} as const

/** Does `docker run`, and returns what it prints. @throws Error if the engine refuses, or the container fails */
export async function run(docker: Docker, { argv, host }: Process): Promise<string> {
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
  const ports = (values.publish ?? [])
    .map((each) => each.split(':'))
    .map(([HostPort, port]) => [`${port}/tcp`, [{ HostPort }]] as const)
  const container = await docker.createContainer({
    ...(ports.length > 0 && { ExposedPorts: Object.fromEntries(ports.map(([port]) => [port, {}])) }),
    ...(values['stop-signal'] && { StopSignal: values['stop-signal'] }),
    ...{ name: values.name, Image, Cmd, Env: values.env, Labels: pairs(values.label) },
    ...(values.entrypoint && { Entrypoint: [values.entrypoint] }),
    ...(values['stop-timeout'] && { StopTimeout: Number(values['stop-timeout']) }),
    HostConfig: {
      ...{ NetworkMode: values.network, UsernsMode: values.userns, Binds: values.volume },
      ...{ CapAdd: values['cap-add'], CapDrop: values['cap-drop'], SecurityOpt: values['security-opt'] },
      PortBindings: Object.fromEntries(ports),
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

/** Does `docker exec`, and returns what it prints. @throws Error if the engine refuses, or the command fails */
export async function exec(docker: Docker, { argv, stderr }: Process): Promise<string> {
  const [id = '', ...Cmd] = argv.slice(argv.indexOf('exec') + 1)
  const command = await docker.getContainer(id).exec({ Cmd, AttachStdout: true, AttachStderr: true })
  const bytes = await buffer(await command.start({}))
  const printed = unframed(bytes, STDOUT)
  stderr.write(unframed(bytes, STDERR))
  if ((await command.inspect()).ExitCode !== 0) throw new Error(printed)
  return printed
}

/** Returns what a container has printed. */
export async function logOf(
  container: Docker.Container,
  more: { readonly tail?: number } = {},
): Promise<string> {
  return unframed(Buffer.from(await container.logs({ stdout: true, stderr: true, ...more })))
}

/** Each piece of the output has a header of eight bytes, with its stream first and its length last. */
function unframed(bytes: Buffer, stream?: number): string {
  let text = ''
  for (let rest = bytes; rest.length > 0; rest = rest.subarray(8 + rest.readUInt32BE(4)))
    if ((stream ?? rest[0]) === rest[0]) text += rest.subarray(8, 8 + rest.readUInt32BE(4))
  return text.trimEnd()
}
