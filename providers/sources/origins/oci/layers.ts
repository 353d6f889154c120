import { posix } from 'node:path'
import { fieldsOf, parseJson, rowsOf } from '../../../../runtime/json.ts'
import { DIGEST } from '../../../projects/model/image-names.ts'
import { quoted, refuse } from '../../entry.ts'

/** A layer of an artifact that has files for the tree. */
export interface Layer {
  readonly digest: string
  /** What errors call it. */
  readonly name: string
  /** The path of its one file in the tree; null for an archive. */
  readonly file: string | null
}

const TITLE = 'org.opencontainers.image.title'
/** oras packs a folder into a tar whose paths begin with the title, and marks that layer so. */
const UNPACK = 'io.deis.oras.content.unpack'
const IMAGE_CONFIGS: readonly unknown[] = [
  'application/vnd.oci.image.config.v1+json',
  'application/vnd.docker.container.image.v1+json',
]
const TAR_TYPE = /\btar\b/
const LAYERS_MAX = 1000

/**
 * Reads from a manifest which layers to download.
 * @param name what errors call the artifact
 * @param path the folder that becomes the top of the tree; null for all
 * @throws SourceError `SRC_REFUSED` if there are none, so that a mistake does not empty the folders of all hosts
 */
export function layersOf(manifest: string, name: string, path: string | null): readonly Layer[] {
  const { layers, manifests, config } = fieldsOf(parseJson(manifest))
  if (manifests !== undefined)
    refuse(name, 'is an index of several manifests; name one of them by its digest')
  if (!Array.isArray(layers)) refuse(name, 'is no OCI manifest')
  if (layers.length > LAYERS_MAX)
    refuse(name, `has more than ${LAYERS_MAX} layers; push a folder instead of its files`)
  const found = rowsOf(layers).flatMap(({ digest, mediaType, annotations }): Layer | [] => {
    if (typeof digest !== 'string' || !DIGEST.test(digest)) refuse(name, 'has a layer without a SHA-256')
    const { [TITLE]: written, [UNPACK]: unpack } = fieldsOf(annotations)
    if (typeof written !== 'string') {
      // The layers of an image overwrite and delete the files of each other.
      if (IMAGE_CONFIGS.includes(fieldsOf(config).mediaType))
        refuse(name, 'is an image for containers; push the files with `oras push`')
      return TAR_TYPE.test(String(mediaType)) ? { digest, name, file: null } : []
    }
    const title = posix.normalize(written).replace(/(?<=.)\/$/, '')
    const file = path === null ? title : below(path, title)
    if (unpack !== 'true') return file ? { digest, name: title, file } : []
    const mayHaveFiles =
      path === null || file !== null || title === '.' || /^\*(\/|$)/.test(path) || below(title, path) !== null
    return mayHaveFiles ? { digest, name: title, file: null } : []
  })
  if (found.length === 0) refuse(name, `has no file${path === null ? '' : ` in a folder ${quoted(path)}`}`)
  return found
}

/** Returns what remains of a path within a folder: nothing for the folder itself, and null for a path outside it. */
function below(folder: string, path: string): string | null {
  return `${path}/`.startsWith(`${folder}/`) ? path.slice(folder.length + 1) : null
}
