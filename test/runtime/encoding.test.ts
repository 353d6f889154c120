import t from 'tap'
import { decodeAscii, decodeText, EncodingError } from '../../runtime/encoding.ts'

const TEXT = 'name: web\n# für alle 倍\n'

t.test('UTF-8 and UTF-16, with and without a byte order mark', async (t) => {
  const wide = Buffer.from(TEXT, 'utf16le')
  const saved: Readonly<Record<string, Uint8Array>> = {
    'UTF-8': Buffer.from(TEXT),
    'UTF-8 with a mark': Buffer.from(`\ufeff${TEXT}`),
    'UTF-16': wide,
    'UTF-16 with a mark': Buffer.from(`\ufeff${TEXT}`, 'utf16le'),
    'UTF-16, big end first': Buffer.from(wide).swap16(),
    'UTF-16 with a mark, big end first': Buffer.from(`\ufeff${TEXT}`, 'utf16le').swap16(),
  }
  for (const [name, bytes] of Object.entries(saved)) t.equal(decodeText(bytes), TEXT, name)
  for (const short of ['', 'a', 'ab']) t.equal(decodeText(Buffer.from(short)), short)
})

t.test('what no mark tells is refused by name, with the line', async (t) => {
  const UTF_32 = Uint8Array.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0)
  const bad: [Uint8Array, RegExp][] = [
    [Buffer.from(TEXT.slice(0, 20), 'latin1'), /^line 2 is not UTF-8, but probably in a Windows code page/],
    [Buffer.concat([Buffer.from(TEXT), Uint8Array.of(0xfc)]), /^line 3 is not UTF-8/],
    [Uint8Array.of(0xff, 0xfe, 0x61), /^it is damaged UTF-16 text; save/],
    [UTF_32, /^it is UTF-32 text; save the file as UTF-8$/],
    [UTF_32.slice(4), /^it is UTF-32 text/],
  ]
  for (const [bytes, message] of bad) {
    t.throws(() => decodeText(bytes), new EncodingError(''), message.source)
    t.throws(() => decodeText(bytes), { message })
  }
})

t.test('ASCII is read from files that were concatenated or cut off', async (t) => {
  t.equal(decodeAscii(Buffer.from('\ufeffa\r\n\ufeffb\r\r\n')), 'a\nb\n')
  t.equal(decodeAscii(Buffer.from('abc', 'utf16le').subarray(0, 5)), 'ab\ufffd')
})
