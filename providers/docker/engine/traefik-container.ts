import { isOfficialImage, releaseOfImage } from '../../traefik/releases.ts'

/** What the inspection of a Traefik's container shows. Its configuration file is not read. */
export interface TraefikContainer {
  /** The sign that its Docker provider is on: an argument or variable, or only the mounted socket. Null if there is none. */
  readonly dockerProvider: 'setting' | 'socket' | null
  /** It is known to poll the agent of its own host. */
  readonly pollsOwnHost: boolean
  /** Such as "3.7.1"; null if its image does not tell. */
  readonly release: string | null
}

interface Inspected {
  readonly name: string
  readonly image: string
  /** With those of the image. */
  readonly labels: Readonly<Record<string, unknown>>
  readonly args: readonly string[]
  readonly env: readonly string[]
  /** Both ends of each mount. */
  readonly mounts: readonly string[]
}

/** The container that `constellation setup --traefik` runs. */
export const MANAGED_CONTAINER = 'constellation-traefik'
const OWN_ENDPOINT =
  /^providers\.http\.endpoint=https?:\/\/(127\.0\.0\.1|localhost|host\.docker\.internal)(:\d+)?\/api\/v1\/traefik/

/** Null for a container that is no Traefik. No argument or variable is kept, since they may hold tokens. */
export function traefikIn({ name, image, labels, args, env, mounts }: Inspected): TraefikContainer | null {
  const isNamedSo = name === MANAGED_CONTAINER || /(^|\/)traefik(:[^/]*|@.*)?$/.test(image)
  if (!isNamedSo && !isOfficialImage(labels)) return null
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
    pollsOwnHost: name === MANAGED_CONTAINER || settings.some((each) => OWN_ENDPOINT.test(each)),
    release: releaseOfImage(image, labels),
  }
}
