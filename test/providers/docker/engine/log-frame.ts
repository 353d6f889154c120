/** A frame of Docker's multiplexed stream. `kind`: 1 stdout, 2 stderr, 3 an error of the engine. */
export function logFrame(text: string, kind = 1): Buffer {
  const header = Buffer.from([kind, 0, 0, 0, 0, 0, 0, 0])
  header.writeUInt32BE(Buffer.byteLength(text), 4)
  return Buffer.concat([header, Buffer.from(text)])
}
