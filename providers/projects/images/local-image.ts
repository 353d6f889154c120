import { hash } from 'node:crypto'
import { fieldsOf, isObject } from '../../../runtime/json.ts'
import { byKey } from '../../../runtime/text.ts'

/** An image that an engine has. */
export interface LocalImage {
  readonly id: string
  /** A hash, in hex, of its layers and of all that it tells its containers. Unlike the id, it is the same in every image store. */
  readonly content: string
  /** Such as `linux/amd64`. */
  readonly platform: string
  /** When it was built, in milliseconds since 1970; 0 if it does not say. */
  readonly createdMs: number
  /** Before it is unpacked or compressed; roughly. */
  readonly bytes: number
  readonly tags: readonly string[]
  /** `NAME@sha256:…` for each registry that it was pulled from or pushed to. */
  readonly digests: readonly string[]
  /** The containerd store gives every image a digest, also one that no registry has seen. */
  readonly alwaysHasDigest: boolean
}

/** Engines differ in the other fields, which only describe the container that built the image. */
const CONFIG_FIELDS = [
  ...['User', 'ExposedPorts', 'Env', 'Entrypoint', 'Cmd', 'Volumes', 'WorkingDir'],
  ...['Labels', 'StopSignal', 'Healthcheck', 'Shell'],
]

/** Reads what an engine answers when an image is inspected. */
export function readImage(answer: unknown): LocalImage {
  const { Id, Os, Architecture, Config, RootFS, Created, Size, RepoTags, RepoDigests, Descriptor } =
    fieldsOf(answer)
  const platform = `${Os}/${Architecture}`
  const config = CONFIG_FIELDS.map((field) => {
    const value = fieldsOf(Config)[field]
    if (!isObject(value)) return isEmpty(value) ? null : value
    // An empty label, port or volume counts. Only a HEALTHCHECK has fields that some engines leave out.
    const entries = Object.entries(value).filter(([, each]) => field !== 'Healthcheck' || !isEmpty(each))
    return entries.length === 0 ? null : entries.sort(byKey)
  })
  return {
    id: String(Id),
    content: hash('sha256', JSON.stringify([platform, textsOf(fieldsOf(RootFS).Layers), config])),
    platform,
    createdMs: Math.max(0, Date.parse(String(Created)) || 0),
    bytes: Number(Size) || 0,
    tags: textsOf(RepoTags),
    digests: textsOf(RepoDigests),
    alwaysHasDigest: isObject(Descriptor),
  }
}

/** The texts in a list; none for any other value. */
export function textsOf(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === 'string') : []
}

function isEmpty(value: unknown): boolean {
  return !value || (Array.isArray(value) && value.length === 0)
}
