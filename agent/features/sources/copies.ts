import type { Copies } from '../../../providers/sources/copies.ts'
import { SourceError } from '../../../providers/sources/errors.ts'
import { readManifest } from '../../../providers/sources/manifest.ts'
import type { SourceRecords } from '../../../providers/sources/records.ts'
import { HostCopies } from '../../../providers/sources/store/host-copies.ts'
import type { Download, Peers } from '../../../providers/sources/transfer/download.ts'
import { PURPOSE, TransferTraffic } from '../../../providers/sources/transfer/protocol.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { Host } from '../../contract/host.ts'
import type { FilesOptions } from './settings.ts'

const downloadModule = onFirstUse<typeof import('../../../providers/sources/transfer/download.ts')>(
  import.meta,
  '../../../providers/sources/transfer/download.ts',
)
const obtainModule = onFirstUse<typeof import('../../../providers/sources/store/obtain.ts')>(
  import.meta,
  '../../../providers/sources/store/obtain.ts',
)

/** Has this host keep a copy of each source, and give it to the others. Call it after `host.run` of the records. */
export function setUpCopies(host: Host<FilesOptions>, records: SourceRecords): Copies {
  const { node, membership, mesh, clock, log } = host
  const peers: Peers = {
    node,
    membership,
    connect: async (peer, signal) => (await mesh.sockets.open(peer, PURPOSE, signal)).socket,
    traffic: new TransferTraffic(host.metrics),
  }
  if (!host.options().keepsCopies) return noCopies(records, peers)
  const bytesMax = (): number => host.options().mebibytesMax * 2 ** 20
  const copies = new HostCopies(host.config().dataDir, { records, peers, bytesMax, clock, log })
  mesh.sockets.accept(PURPOSE, (_from, socket) => void copies.serve(socket))
  host.onConfig(() => copies.retry())
  host.run('the copies of sources', copies)
  return copies
}

/** A host without copies can still read files from other hosts, since it may hold the lease that deploys from a source. */
function noCopies({ sources }: SourceRecords, peers: Peers): Copies {
  const error = `${peers.node} keeps no copies of sources; set files.copies to true there, or use another host`
  const refuse = (): never => {
    throw new SourceError('SRC_REFUSED', error)
  }
  const downloadOf = (source: string, id: string, signal: AbortSignal): Download => {
    const revision = sources.values.get(source)?.revisions.find((each) => each.id === id)
    return new (downloadModule().Download)({ source, id, revision, hostsMax: Infinity, signal }, peers)
  }
  const read: Copies['read'] = async (source, id, hashes, signal) => {
    const download = downloadOf(source, id, signal)
    const found = await obtainModule()
      .downloaded(download, hashes)
      .finally(() => download.close())
    return hashes.map((hash) => found.get(hash) as Buffer)
  }
  return {
    blobs: refuse,
    manifest: (source, id, signal) => readManifest(id, (hashes) => read(source, id, hashes, signal)),
    read,
    async *stream(source, id, files, signal) {
      const { passOn } = await import('../../../providers/sources/transfer/passing-on.ts')
      yield* passOn(downloadOf(source, id, signal), files)
    },
    obtain: async () => refuse(),
    current: () => null,
    report: () => ({ revision: null, progress: null, error }),
    onChange: () => () => {},
  }
}
