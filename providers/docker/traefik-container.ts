/** What the inspection of a Traefik's container shows. Its configuration file is not read. */
export interface TraefikContainer {
  /** The sign that its Docker provider is on: an argument or variable, or only the mounted socket. Null if there is none. */
  readonly dockerProvider: 'setting' | 'socket' | null
  /** It is known to poll the agent of its own host. */
  readonly pollsOwnHost: boolean
}

interface Inspected {
  readonly name: string
  readonly image: string
  readonly args: readonly string[]
  readonly env: readonly string[]
  /** Both ends of each mount. */
  readonly mounts: readonly string[]
}

/** The container that `constellation setup --traefik` runs. */
const OURS = 'constellation-traefik'
const OWN_ENDPOINT =
  /^providers\.http\.endpoint=https?:\/\/(127\.0\.0\.1|localhost|host\.docker\.internal)(:\d+)?\/api\/v1\/traefik/

/** Null for a container that is no Traefik. No argument or variable is kept, since they may hold tokens. */
export function traefikIn({ name, image, args, env, mounts }: Inspected): TraefikContainer | null {
  if (name !== OURS && !/(^|\/)traefik(:[^/]*|@.*)?$/.test(image)) return null
  const settings = [
    ...args.map((arg) => arg.replace(/^--/, '')),
    ...env.map((each) => each.replace(/^TRAEFIK_([^=]*)/, (_, key: string) => key.replaceAll('_', '.'))),
  ].map((each) => each.toLowerCase())
  const isSet = settings.some((each) => /^providers\.docker($|\.|=true)/.test(each))
  const hasSocket = mounts.some((path) => /(docker|podman)\.sock$/.test(path))
  // Traefik takes its settings from one place, so providers that are listed there are all that it has.
  const hasList = settings.some((each) => each.startsWith('providers.'))
  return {
    dockerProvider: isSet ? 'setting' : hasSocket && !hasList ? 'socket' : null,
    pollsOwnHost: name === OURS || settings.some((each) => OWN_ENDPOINT.test(each)),
  }
}
