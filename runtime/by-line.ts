import { StringDecoder } from 'node:string_decoder'

/** Returns a function that takes the pieces of a stream, and passes each complete line on. */
export function byLine(onLine: (line: string) => void): (bytes: Buffer) => void {
  const decoder = new StringDecoder()
  let rest = ''
  return (bytes) => {
    const lines = decoder.write(bytes).split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop() ?? ''
    for (const line of lines) onLine(line)
  }
}
