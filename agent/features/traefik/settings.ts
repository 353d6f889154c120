import { parseGoDuration } from '../../../runtime/duration.ts'
import type { FeatureSettings } from '../../config/feature-settings.ts'
import type { Given } from '../../config/given.ts'
import { type Section, settingsOf } from '../../config/setting.ts'
import { domain, duration, flag, integer, list, name, type ScalarKind, text } from '../../config/values.ts'

/** Settings of the document for Traefik. */
export interface TraefikConfig {
  /** The release to write for, such as "3.4". Default "3.0". */
  readonly version: string
  /** Null = services get no host names from the provider. */
  readonly domain: string | null
  readonly nodeHosts: boolean
  readonly entryPoints: readonly string[]
  readonly certResolver: string | null
  /** Default 10 minutes. */
  readonly graceMs: number
  /** 1 to 100, default 50. */
  readonly guardPercent: number
  /** Default 1 minute. */
  readonly holdMs: number
  /** Default 1 s. */
  readonly settleMs: number
}

const DEFAULTS = { version: '3.0', grace: '10m', guard: 50, hold: '1m', settle: '1s' }

const traefik = settingsOf((options: TraefikConfig | null) => options, { class: 'cluster', reloadable: true })

const TABLE = {
  'providers.traefik': {
    kind: flag(),
    default: 'true',
    doc: 'Whether this node serves the document that Traefik polls. A mapping with the keys below means true.',
    read: (options) => options !== null,
  },
  'providers.traefik.version': traefik(
    release(),
    DEFAULTS.version,
    'The oldest Traefik that polls. Labels it does not know are left out.',
    ({ version }) => version,
  ),
  'providers.traefik.domain': traefik(
    domain(),
    'none',
    'Domain of the hosts `service.domain`, for services whose labels give no rule, and `service.node.domain`, for the copy on one node.',
    (settings) => settings.domain,
  ),
  'providers.traefik.node_hosts': traefik(
    flag(),
    'true',
    'Whether there are routes for `service.node.domain`, if a domain is set.',
    ({ nodeHosts }) => nodeHosts,
  ),
  'providers.traefik.entry_points': traefik(
    list(name()),
    '[]: the default entry points of Traefik',
    'Entry points of HTTP routers that name none.',
    ({ entryPoints }) => entryPoints,
  ),
  'providers.traefik.cert_resolver': traefik(
    name(),
    'none',
    'Certificate resolver of HTTP routers that name none. Routers that name no entry points either get TLS with it.',
    ({ certResolver }) => certResolver,
  ),
  'providers.traefik.grace': traefik(
    duration('0s', '24h'),
    DEFAULTS.grace,
    'How long the routers of a service outlive its last instance, so that clients get 503 instead of 404; 0s = not at all.',
    ({ graceMs }) => graceMs,
  ),
  'providers.traefik.guard': traefik(
    integer(1, 100),
    String(DEFAULTS.guard),
    'Percentage of services that may lose their last server at once. If more do, and at least three, they keep their servers for the time of `hold`. 100 = any number.',
    ({ guardPercent }) => guardPercent,
  ),
  'providers.traefik.hold': traefik(
    duration('0s', '1h'),
    DEFAULTS.hold,
    'How long a mass disappearance is held back. Also how long an agent waits after its start for services it remembers.',
    ({ holdMs }) => holdMs,
  ),
  'providers.traefik.settle': traefik(
    duration('0s', '10s'),
    DEFAULTS.settle,
    'How long after a change of the document the next change waits, so that changes in quick succession become one. Servers are removed at once.',
    ({ settleMs }) => settleMs,
  ),
} satisfies Section<TraefikConfig | null>

/** The settings below `providers.traefik`. The options are null while the provider is off. */
export const TRAEFIK_SETTINGS: FeatureSettings<TraefikConfig | null> = {
  table: TABLE,
  read,
  group: { name: 'Traefik', paths: /^providers\.traefik\./, switches: ['providers.traefik'] },
}

function read(given: Given): TraefikConfig | null {
  const get = given.reader<typeof TABLE>()
  if (get('providers.traefik') === false) return null
  return {
    version: get('providers.traefik.version') ?? DEFAULTS.version,
    domain: get('providers.traefik.domain') ?? null,
    nodeHosts: get('providers.traefik.node_hosts') ?? true,
    entryPoints: get('providers.traefik.entry_points') ?? [],
    certResolver: get('providers.traefik.cert_resolver') ?? null,
    graceMs: get('providers.traefik.grace') ?? parseGoDuration(DEFAULTS.grace),
    guardPercent: get('providers.traefik.guard') ?? DEFAULTS.guard,
    holdMs: get('providers.traefik.hold') ?? parseGoDuration(DEFAULTS.hold),
    settleMs: get('providers.traefik.settle') ?? parseGoDuration(DEFAULTS.settle),
  }
}

/** A Traefik release, as "3.4" or "3.6.9", because some fields came with a patch. It may begin with "v". */
function release(): ScalarKind<string> {
  return text('a Traefik release such as "3.4", from 3.0 on', (value) => {
    const [, major, minor, patch = ''] = /^v?([0-9]{1,3})\.([0-9]{1,3})(\.[0-9]{1,4})?$/.exec(value) ?? []
    if (major === undefined || minor === undefined) throw new Error('is not a release')
    if (Number(major) !== 3) throw new Error('is not a release of Traefik 3')
    return `${Number(major)}.${Number(minor)}${patch}`
  })
}
