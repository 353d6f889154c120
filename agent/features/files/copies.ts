import type { Copies } from '../../../providers/sources/copies.ts'
import { SourceError } from '../../../providers/sources/errors.ts'
import type { SourceRecords } from '../../../providers/sources/records.ts'
import { HostCopies } from '../../../providers/sources/store/host-copies.ts'
import type { Peers } from '../../../providers/sources/transfer/download.ts'
import { PURPOSE, Traffic } from '../../../providers/sources/transfer/protocol.ts'
import type { Host } from '../../contract/host.ts'
import type { FilesOptions } from './settings.ts'

/** Has this host keep a copy of each source, and give it to the others. Call it after `host.run` of the records. */
export function setUpCopies(host: Host<FilesOptions>, records: SourceRecords): Copies {
  const { node, membership, mesh, clock, log } = host
  if (!host.options().keepsCopies) return noCopies(node)
  const peers: Peers = {
    node,
    membership,
    connect: async (peer, signal) => (await mesh.sockets.open(peer, PURPOSE, signal)).socket,
    traffic: new Traffic(host.metrics),
  }
  const bytesMax = (): number => host.options().mebibytesMax * 2 ** 20
  const copies = new HostCopies(host.config().dataDir, { records, peers, bytesMax, clock, log })
  mesh.sockets.accept(PURPOSE, (_from, socket) => void copies.serve(socket))
  host.onConfig(() => copies.retry())
  host.run('the copies of sources', copies)
  return copies
}

function noCopies(node: string): Copies {
  const error = `${node} keeps no copies of sources; set files.copies to true there, or use another host`
  const refuse = (): never => {
    throw new SourceError('SRC_REFUSED', error)
  }
  return {
    blobs: refuse,
    manifest: async () => refuse(),
    obtain: async () => refuse(),
    current: () => null,
    report: () => ({ revision: null, progress: null, error }),
    onChange: () => () => {},
  }
}
