import type { MessageStream } from '@libp2p/interface'
import { withPrivateFields } from '../private-fields.ts'

/** The method that the transport calls with what it received. libp2p does not name it in its interface. */
interface Receiving {
  onData(data: { readonly byteLength: number }): void
}

/**
 * From now on the peer of this connection may send `bytesMax` more; null: any number. If it sends more, the connection ends
 * before anybody has looked at that. It costs this node far more to decrypt and to answer than it costs a stranger to send.
 * @throws MeshError `MSH_LIBRARY`
 */
export function allowBytes(connection: MessageStream, bytesMax: number | null): void {
  // An earlier allowance hides the method of the class.
  Reflect.deleteProperty(connection, 'onData')
  const stream = withPrivateFields<Receiving>('@libp2p/utils', connection, { onData: 'function' })
  if (bytesMax === null) return
  const receive = stream.onData
  let left = bytesMax
  stream.onData = (data) => {
    left -= data.byteLength
    if (left >= 0) receive.call(stream, data)
    else connection.abort(new Error('it sent too much before it had proved its membership'))
  }
}
