import type { Message } from '../../../consensus/raft/types.ts'
import { decodeShort, isShort } from '../../../consensus/transport/short-form.ts'
import { decodeMessage } from '../../../consensus/transport/wire.ts'

/** The message in a frame of either form. A short one names no sender and no receiver. */
export function overheard(frame: Uint8Array): Message {
  return isShort(frame) ? decodeShort(frame, '', '') : decodeMessage(frame).message
}
