import { createReadStream, unwatchFile, watchFile } from 'node:fs'
import { realpath } from 'node:fs/promises'
import { staleMountWarning } from '../../../runtime/bound-file.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { readUpTo } from '../../../runtime/read.ts'
import { pause } from '../../../runtime/wait.ts'
import { findSecret } from '../../cli/access/secret.ts'
import { type ClientOptions, connect } from '../../cli/client-command.ts'
import { CliError } from '../../cli/errors.ts'
import type { CliIo } from '../../cli/io.ts'
import { onSignals } from '../../process/signals.ts'
import { Following, type FollowOptions } from './follow.ts'
import { TemplateError } from './language/errors.ts'
import { TEMPLATE_BYTES_MAX, Template } from './language/template.ts'
import { Installer, type InstallOptions } from './output/installer.ts'
import { type RenderedTemplate, TemplateReader } from './reader.ts'

/** How long a single run waits for an agent that is starting. */
const START_WAIT_MS = 30_000
const ASK_AGAIN_MS = 500
/** Asking the file's status also sees a link that was switched, and works on any file system. */
const TEMPLATE_LOOK_MS = 1000
const UNREADABLE: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EACCES: 'this user may not; use sudo',
  EISDIR: 'it is a folder',
}

/** Prints the rendering, with placeholders for secrets. @throws TemplateError, CliError */
export async function printTemplate(file: string, options: ClientOptions, io: CliIo): Promise<void> {
  const template = await load(file)
  const reader = new TemplateReader(await connect(options, io), { showsSecrets: false })
  io.write((await renderOnce(reader, template, io, new AbortController().signal)).text)
}

/** Writes the file once if `follow` is null, else until SIGINT or SIGTERM. @throws TemplateError, CliError */
export async function writeTemplate(
  file: string,
  options: ClientOptions & { readonly install: InstallOptions; readonly follow: FollowOptions | null },
  io: CliIo,
): Promise<void> {
  const template = await load(file)
  const api = await connect(options, io)
  const reader = new TemplateReader(api, { showsSecrets: true })
  const installer = new Installer(options.install)
  const name = JSON.stringify(options.install.out)
  const ran = options.install.command.length > 0 ? ', and the command succeeded' : ''
  let isFirst = true
  const install = async (rendered: RenderedTemplate, signal: AbortSignal): Promise<void> => {
    const outcome = await installer.install(rendered, signal)
    if (outcome === 'written') io.note(`wrote ${name}${ran}`)
    else if (outcome === 'reloaded') io.note(`${name} was written before${ran}`)
    else if (isFirst) io.note(`${name} is up to date`)
    const stale =
      outcome === 'written' || isFirst ? await staleMountWarning((await installer.claim()).path) : null
    if (stale !== null) io.note(stale)
    isFirst = false
  }
  const stop = new AbortController()
  const ends = [() => installer.close(), onSignals(['SIGINT', 'SIGTERM'], () => stop.abort())]
  try {
    if ((await installer.claim()).path === (await realpath(file).catch(() => null)))
      throw new CliError('CLI_USAGE', '--out names the template itself; choose another file')
    if (options.follow === null)
      return await install(await renderOnce(reader, template, io, stop.signal), stop.signal)
    const following = new Following(options.follow, {
      ...{ reader, install, now: systemClock.now },
      load: () => load(file),
      note: (line) => io.note(line),
      // The token in a file may have been replaced.
      reconnect: async () => {
        api.secret = await findSecret(options.tokenFile, io)
      },
    })
    const poke = (): void => following.poke()
    watchFile(file, { interval: TEMPLATE_LOOK_MS }, poke)
    ends.push(onSignals(['SIGHUP'], poke), () => unwatchFile(file, poke))
    await following.run(stop.signal)
  } finally {
    for (const end of ends) end()
  }
}

async function renderOnce(
  reader: TemplateReader,
  template: Template,
  io: CliIo,
  signal: AbortSignal,
): Promise<RenderedTemplate> {
  const endMs = systemClock.now() + START_WAIT_MS
  for (let attempt = 0; ; attempt++) {
    try {
      return await reader.render(template, signal)
    } catch (error) {
      if (!(error instanceof CliError) || error.code !== 'CLI_BUSY' || systemClock.now() > endMs) throw error
      if (attempt === 0) io.note(`${error.message}; waiting up to ${START_WAIT_MS / 1000} s`)
      await pause(ASK_AGAIN_MS, signal)
    }
  }
}

async function load(file: string): Promise<Template> {
  const tooLarge = () => new Error(`it is larger than ${TEMPLATE_BYTES_MAX / 1024} KiB`)
  const bytes = await readUpTo(createReadStream(file), TEMPLATE_BYTES_MAX, tooLarge).catch((error) => {
    throw new TemplateError(file, `cannot be read: ${UNREADABLE[error?.code] ?? messageOf(error)}`)
  })
  return new Template(file, bytes)
}
