const FRAME_HEADER_BYTES = 8
/** Highest number of a stream in the output of a program. */
const STREAM_MAX = 3

/**
 * What a program in a container writes to its output and error output. The engine sends frames: the number of the stream,
 * three zeros, the length in four bytes, and as many bytes.
 * `demuxStream` of dockerode would hold each frame in memory until it is whole, and takes any other bytes for output.
 * @throws Error if the stream has another form
 */
export async function* programOutput(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let header = Buffer.alloc(0)
  let missing = 0
  for await (const chunk of stream) {
    for (let rest = chunk; rest.length > 0; ) {
      if (missing > 0) {
        const part = rest.subarray(0, missing)
        rest = rest.subarray(part.length)
        missing -= part.length
        yield part
        continue
      }
      const part = rest.subarray(0, FRAME_HEADER_BYTES - header.length)
      rest = rest.subarray(part.length)
      header = Buffer.concat([header, part])
      if (header.length < FRAME_HEADER_BYTES) continue
      if (header.readUInt8(0) > STREAM_MAX) throw new Error('the engine sent no output of a program')
      missing = header.readUInt32BE(4)
      header = Buffer.alloc(0)
    }
  }
}
