import t from 'tap'
import { Following } from '../../../../agent/features/templates/follow.ts'
import { TemplateError } from '../../../../agent/features/templates/language/errors.ts'
import { parse } from './fixtures.ts'

/**
 * Follows, in virtual time, data that become the given texts at the given times. `mistake` cannot be rendered, and `bad`
 * cannot be installed. Answers the attempts as `TIME TEXT`, and the notes.
 */
async function follow(changes: readonly (readonly [ms: number, text: string])[], endMs: number) {
  const stop = new AbortController()
  const [attempts, notes, ahead] = [[] as string[], [] as string[], [...changes]]
  let [nowMs, text, installed] = [0, 'first', '']
  const reader = {
    forget() {},
    async render() {
      if (text === 'mistake') throw new TemplateError('t:1:1', 'wrong')
      return { text, hasSecret: false }
    },
    async refresh(waitMs: number) {
      const change = (ahead[0]?.[0] ?? Number.POSITIVE_INFINITY) <= nowMs + waitMs ? ahead.shift() : undefined
      ;[nowMs, text] = change ?? [nowMs + waitMs, text]
      if (nowMs > endMs) stop.abort()
      return change !== undefined
    },
  }
  const install = async (): Promise<void> => {
    if (text !== installed) attempts.push(`${nowMs} ${text}`)
    if (text === 'bad') throw new Error('the check failed')
    installed = text
  }
  const rest = {
    load: async () => parse('x'),
    reconnect: async () => {},
    note: (line: string) => notes.push(line),
  }
  await new Following(
    { minWaitMs: 500, maxWaitMs: 2000 },
    { reader, install, now: () => nowMs, ...rest },
  ).run(stop.signal)
  return { attempts, notes }
}

t.test(
  'it writes at once, then when changes have settled, and at the latest after the longest wait',
  async (t) => {
    const steady = Array.from({ length: 8 }, (_, i) => [10_000 + 300 * i, `v${i}`] as const)
    const { attempts } = await follow([[1000, 'a'], [1400, 'b'], ...steady], 20_000)
    t.strictSame(attempts, ['0 first', '1900 b', '12000 v6', '12600 v7'])
  },
)

t.test('a failed text is tried again ever more rarely, and another one at once', async (t) => {
  const { attempts, notes } = await follow(
    [
      [1000, 'bad'],
      [4000, 'bad'],
      [20_000, 'good'],
    ],
    30_000,
  )
  t.strictSame(attempts, ['0 first', '1500 bad', '3500 bad', '7500 bad', '15500 bad', '20500 good'])
  t.match(notes.at(0), /the check failed; next attempt in 2 s/)
  t.equal(notes.at(-1), 'the file is current again')
})

t.test('a mistake is told once, and writes nothing', async (t) => {
  const { attempts, notes } = await follow(
    [
      [1000, 'mistake'],
      [5000, 'mistake'],
      [200_000, 'good'],
    ],
    300_000,
  )
  t.strictSame(attempts, ['0 first', '200500 good'])
  t.strictSame(notes, ['t:1:1: wrong; the file stays as it is', 'the file is current again'])
})
