import t from 'tap'
import { folded, outagesOf } from '../../../agent/ui/page/data/moments.ts'

const at = (seconds: number, kind: string, text = kind, more = {}) => ({
  at: new Date(seconds * 1000).toJSON(),
  kind,
  text,
  node: 'n2',
  service: text,
  unconfirmed: false,
  seenBy: null,
  ...more,
})
const only = (seenBy: string | null) => ({ unconfirmed: true, seenBy })

t.test('services that go with their host are one entry', async (t) => {
  const moments = [
    ...['a', 'b', 'c'].map((name) => at(61, 'service-down', name)),
    at(60, 'node-failed'),
    at(1, 'service-down', 'd'),
  ]
  t.strictSame(
    folded(moments).map(({ text }) => text),
    ['a, b and c are down on n2', 'node-failed', 'd'],
  )
})

t.test(
  'a folded entry names its only witness, and the output of a check does not pass for one',
  async (t) => {
    const textsOf = (more: object) =>
      folded(['a', 'b', 'c'].map((name) => at(1, 'service-down', name, more))).map(({ text }) => text)
    t.strictSame(textsOf(only('n3')), ['a, b and c are down on n2 (seen by n3 only)'])
    t.strictSame(textsOf(only(null)), ['a, b and c are down on n2 (seen by one node only)'])
    t.strictSame(textsOf({ text: 'down: hidden (seen by admins only)' }), ['a, b and c are down on n2'])
  },
)

t.test(
  'an outage lasts until the next news of the host; a lone witness needs a confirmed return',
  async (t) => {
    const moments = [
      at(9, 'node-left'),
      at(7, 'node-failed', 'n2 has failed', only('n3')),
      at(5, 'node-joined'),
      at(2, 'node-failed', 'n2 has failed', only('n1')),
    ]
    t.strictSame(
      outagesOf(moments).map(({ word, from, to }) => [word, from, to]),
      [
        ['away', 9000, null],
        ['failed', 2000, 5000],
      ],
    )
  },
)
