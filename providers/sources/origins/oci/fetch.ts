import { hash } from 'node:crypto'
import { readUpTo } from '../../../../runtime/read.ts'
import { MANIFEST_TYPES } from '../../../projects/images/registries/protocol.ts'
import { fullNameOf } from '../../../projects/model/image-names.ts'
import { checkPath, quoted } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import type { OciOrigin } from '../../source.ts'
import { unpack } from '../archive/unpack.ts'
import type { FetchResult, FetchTask } from '../fetcher.ts'
import { type HttpNetworkOptions, NETWORK, OriginHttpClient } from '../http/client.ts'
import { layersOf } from './layers.ts'
import { artifactNameOf } from './name.ts'
import { OciRepository } from './repository.ts'

/** The distribution specification lets a registry refuse a larger one. */
const MANIFEST_BYTES_MAX = 4 * 2 ** 20
const SHA_256 = 'sha256:'

/** The `Fetcher` of an artifact in a registry. Its stamp is the digest of the manifest. */
export async function fetchOci(
  task: FetchTask<OciOrigin>,
  network: HttpNetworkOptions = NETWORK,
): Promise<FetchResult | null> {
  const { origin, tree } = task
  const artifact = artifactNameOf(origin.url)
  const { tag, digest: pinned } = artifact
  if (pinned !== null && pinned === task.stamp) return null
  using client = new OriginHttpClient(origin.ca, task.signal, network)
  const repository = new OciRepository(client, artifact, task)
  const [name, path] = [fullNameOf(artifact), `manifests/${pinned ?? tag}`]
  if (task.stamp !== null) {
    // Docker Hub counts a GET against its rate limit, but no HEAD.
    const { headers } = await repository.request('HEAD', path, name, MANIFEST_TYPES)
    if (headers['docker-content-digest'] === task.stamp) return null
  }
  const download = await repository.request('GET', path, name, MANIFEST_TYPES)
  if (pinned !== null) download.expect('sha256', pinned.slice(SHA_256.length), 'its digest')
  const tooLarge = (): Error => new SourceError('SRC_REFUSED', `${quoted(name)} is too large for a manifest`)
  const manifest = await readUpTo(download, MANIFEST_BYTES_MAX, tooLarge)
  const stamp = SHA_256 + hash('sha256', manifest)
  if (stamp === task.stamp) return null
  for (const { digest, name: layer, file } of layersOf(String(manifest), name, origin.path)) {
    if (file !== null) {
      checkPath(file)
      if (tree.reuse({ path: file, isExecutable: false, version: digest })) continue
    }
    const blob = await repository.request('GET', `blobs/${digest}`, layer)
    blob.expect('sha256', digest.slice(SHA_256.length), 'its digest')
    if (file === null) await unpack(blob, { ...task, name: layer, path: origin.path, signal: client.signal })
    else await tree.file({ path: file, isExecutable: false, version: digest }, blob)
  }
  return { stamp }
}
