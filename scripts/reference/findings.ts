import { type Codes, checksOf } from '../../agent/findings/catalog.ts'
import { lasting } from '../../runtime/words.ts'

const BEGIN = '<!-- codes: the rest is written by scripts/docs.ts -->'

/** The text of docs/reference/findings.md with a section for each code. */
export function withCodes(text: string, codes: Codes): string {
  const link = (code: string): string => `[${code}](#${code})`
  const checks = checksOf(codes)
  const groups = checks.map((check) => [...codes].filter(([, kind]) => kind.check === check))
  const index = groups.flatMap((kinds, i) =>
    kinds.length === 0 ? [] : `| \`${checks[i]}\` | ${kinds.map(([code]) => link(code)).join(', ')} |`,
  )
  const sections = groups.flat().map(([code, { severity, meaning, remedy, afterMs }]) => {
    const delay = afterMs === undefined ? '' : ` Reported after ${lasting(afterMs).replace('.0', '')}.`
    return `### ${code}\n\n\`${severity === 'fail' ? 'FAIL' : severity}\` ${meaning}${delay}\n\n${remedy}\n`
  })
  return [
    `${text.split(BEGIN)[0]}${BEGIN}`,
    '',
    '| Check | Codes |',
    '|---|---|',
    ...index,
    '',
    ...sections,
  ].join('\n')
}
