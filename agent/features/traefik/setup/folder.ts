import { hash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { parse, stringify } from 'yaml'
import type { FrontProxy } from '../../../../providers/traefik/front-proxy/front-proxy.ts'
import {
  ENTRY_POINTS_HEADER,
  PING_PORT_HEADER,
  PROVIDERS_HEADER,
} from '../../../../providers/traefik/targets/own-objects.ts'
import { replaceFile } from '../../../../runtime/atomic-file.ts'
import { decodeText } from '../../../../runtime/encoding.ts'
import { fieldsOf, isObject } from '../../../../runtime/json.ts'
import { readIfThere } from '../../../../runtime/read.ts'
import { suggest } from '../../../../runtime/suggest.ts'
import { flagWords } from '../../../cli/setup/flags.ts'
import { refusal } from '../../../cluster/joining/errors.ts'
import { SECRET_HEADER } from '../../certificates/secret-file.ts'
import { withAccessLog } from './access-log.ts'
import { withoutAliasHeaders } from './alias-headers.ts'
import { behindProxy, proxyIn } from './behind-proxy.ts'
import { flagsFor } from './proxy-flags.ts'
import { ACCEPT_SECONDS, type AgentAccess, CONTAINER, staticConfig } from './static-config.ts'
import { merged, type Tree, valueAt } from './tree.ts'

const HEADER =
  '# Written by `constellation setup --traefik`. Put your changes into custom.yml, and run that again.\n# sha256 '
const CUSTOM = `# Your own static configuration of Traefik. \`sudo constellation setup --traefik\` lays it over traefik.yml.
# The container sees this folder as ${CONTAINER.configFolder}, keeps ${CONTAINER.dataFolder} in a volume, and gets the variables of custom.env.
#
# This example sends every visitor from HTTP to HTTPS, but not the challenges of a certificate authority:
#
# entryPoints: { web: { allowACMEByPass: true, http: { redirections: { entryPoint: { to: websecure } } } } }
`
/** Takes out the settings that need the entry point `traefik`. */
const WITHOUT_ENTRY_POINT = { metrics: null, providers: { http: { headers: { [PING_PORT_HEADER]: null } } } }
const SECRET_LINE = new RegExp(`^ +${SECRET_HEADER}: .*\\n`, 'm')

/** The sections of the static configuration of Traefik 3.7. */
const SECTIONS =
  `accessLog api certificatesResolvers core entryPoints experimental global hostResolver log metrics ocsp ping
  providers serversTransport spiffe tcpServersTransport tracing`.split(/\s+/)

/** The files of the managed Traefik, as they were found. Only root can enter their folder. */
export class TraefikFolder {
  readonly path: string
  readonly file: string
  /** Holds the traefik.yml of the former container while that is being replaced. */
  readonly formerFile: string
  /** The text of traefik.yml; null without one. */
  readonly written: string | null
  /** The file with the user's variables and its text; null without one. */
  readonly variables: { readonly file: string; readonly text: string } | null
  readonly #custom: Tree

  private constructor(path: string, written: string | null, custom: Tree, variables: string | null) {
    this.path = path
    this.file = join(path, 'traefik.yml')
    this.formerFile = `${this.file}.former`
    this.written = written
    this.variables = variables === null ? null : { file: join(path, 'custom.env'), text: variables }
    this.#custom = custom
  }

  /** @throws JoinError if traefik.yml has changes by hand, which would be lost, or custom.yml is no YAML mapping */
  static async read(path: string): Promise<TraefikFolder> {
    const [written = null, custom = null, variables = null] = await Promise.all(
      ['traefik.yml', 'custom.yml', 'custom.env'].map((name) => readIfThere(join(path, name))),
    )
    const text = written?.toString() ?? null
    const proxy = proxyIn(text)
    const flags = proxy === null ? '' : ` with ${flagWords(flagsFor(proxy)).join(' ')}`
    if (text !== null && text !== sealed(text.split('\n').slice(2).join('\n')))
      throw refusal(
        `${path}/traefik.yml was changed by hand. Move your changes to custom.yml beside it, delete traefik.yml, and repeat this command${flags}`,
      )
    return new TraefikFolder(
      path,
      text,
      parseCustom(join(path, 'custom.yml'), custom),
      variables?.toString() ?? null,
    )
  }

  /** The secret of the token in traefik.yml; null without one. */
  get secret(): string | null {
    return /^ +Authorization: Bearer ([\da-f-]{36})$/m.exec(this.written ?? '')?.[1] ?? null
  }

  /** Whether the Traefik of traefik.yml accepts visitors for `ACCEPT_SECONDS` after it is asked to stop. custom.yml can change that. */
  get hasUsualGrace(): boolean {
    const times = [...(this.written ?? '').matchAll(/requestAcceptGraceTimeout: (.*)/gi)]
    return times.length > 0 && times.every(([, time]) => time === `${ACCEPT_SECONDS}s`)
  }

  /** Whether custom.yml adds a provider, whose routes the agent does not see. */
  get hasOwnProvider(): boolean {
    return Object.keys(fieldsOf(valueAt(this.#custom, 'providers'))).some(
      (name) => !/^(http|providersThrottleDuration)$/i.test(name),
    )
  }

  /** What Traefik accepts in custom.yml without a word, although it is probably not meant. */
  warnings(): readonly string[] {
    const file = join(this.path, 'custom.yml')
    return Object.entries(this.#custom).flatMap(([key, value]) => {
      if (key.toLowerCase() === 'log' && /"level":"(debug|trace)"/i.test(JSON.stringify(value)))
        return [
          `at the log level of ${file}, Traefik writes its token into its log, and the secret that gives the keys of the certificates`,
        ]
      if (SECTIONS.some((section) => section.toLowerCase() === key.toLowerCase())) return []
      const near = suggest(key, SECTIONS)
      return [
        `${file}: Traefik ignores the section "${key}"${near === null ? '' : `, which may mean ${near}`}`,
      ]
    })
  }

  /** The text of traefik.yml: ours, with the user's laid over it. */
  render(access: AgentAccess, proxy: FrontProxy | null = null): string {
    const ours = staticConfig(access)
    // If custom.yml removes our entry point, Traefik would open one for the metrics on all addresses.
    const { entryPoints, providers } = merged(ours, this.#custom)
    const hasEntryPoint = isObject(entryPoints) && entryPoints.traefik !== undefined
    const fitting = hasEntryPoint ? ours : merged(ours, WITHOUT_ENTRY_POINT)
    const names = Object.keys(Object(providers))
      .map((name) => name.toLowerCase())
      .filter((name) => name !== 'providersthrottleduration')
    const forTcp = Object.entries(Object(entryPoints)).flatMap(([name, each]) =>
      /\/udp$/i.test(`${valueAt(each, 'address')}`) ? [] : name,
    )
    const told = merged(fitting, {
      providers: {
        http: { headers: { [PROVIDERS_HEADER]: names.join(' '), [ENTRY_POINTS_HEADER]: forTcp.join(' ') } },
      },
    })
    const customized = merged(told, this.#custom)
    const whole = proxy === null ? customized : behindProxy(customized, proxy)
    const guarded = access.hasAliasOption ? withoutAliasHeaders(whole) : whole
    return sealed(stringify(withAccessLog(guarded, access), { lineWidth: 0 }))
  }

  /** Writes traefik.yml, and an example of custom.yml if there is none. */
  async write(text: string): Promise<void> {
    await mkdir(this.path, { recursive: true, mode: 0o700 })
    const custom = join(this.path, 'custom.yml')
    if (!existsSync(custom)) await replaceFile(custom, CUSTOM)
    await replaceFile(this.file, text)
  }

  /** Copies traefik.yml, as it was found, to `formerFile`. */
  async keepFormer(): Promise<void> {
    await (this.written === null ? this.dropFormer() : replaceFile(this.formerFile, this.written))
  }

  dropFormer(): Promise<void> {
    return rm(this.formerFile, { force: true })
  }
}

/** The hash leaves both secrets out, so that a wrong one is replaced and does not count as the user's work. */
function sealed(body: string): string {
  const withoutSecrets = body.replace(/^ +Authorization: .*$/m, '').replace(SECRET_LINE, '')
  return `${HEADER}${hash('sha256', withoutSecrets)}\n${body}`
}

function parseCustom(file: string, bytes: Buffer | null): Tree {
  let tree: unknown
  try {
    tree = parse(bytes === null ? '' : decodeText(bytes)) ?? {}
  } catch (error) {
    // The further lines of the message quote the file, which may hold a secret.
    const [reason = ''] = (error as Error).message.split('\n')
    throw refusal(`${file} cannot be read: ${reason.replace(/:$/, '')}`)
  }
  if (isObject(tree)) return tree
  throw refusal(`${file} must be a mapping, as the static configuration of Traefik is`)
}
