import { clusterKeyOf } from '../../consensus/client.ts'

/** Code that only one module may contain. */
const SHARED_CODE = [
  {
    what: 'computes a backoff',
    pattern: /(Ms|MS\w*|first) \* 2 \*\* [a-zA-Z(]|Math\.min\([^,\n]*Ms \* 2,/,
    owner: 'runtime/backoff.ts',
  },
  {
    what: 'declares a clock',
    pattern: /interface \w*(Clock|Timers)\b|wall\(\): number;? *(\}|$)/m,
    owner: 'runtime/clock.ts',
  },
]
/** This pure core may not import `runtime/`, so it is exempt from `SHARED_CODE`. */
const MEMBERSHIP_CORE = 'discovery/membership/core/'
const COMMENT_LINE = /^\s*(\/\*|\*|\/\/).*$/gm
const CLUSTER_KEY = /(?<=['"`])constellation\/[^'"`\s]+/g

/** Returns one line for each copy of shared code, and for each key of the cluster that is not protected from users. */
export function* conventionProblems(sources: ReadonlyMap<string, string>): Iterable<string> {
  for (const [file, text] of sources) {
    const code = text.replace(COMMENT_LINE, '')
    for (const { what, pattern, owner } of SHARED_CODE)
      if (file !== owner && !file.startsWith(MEMBERSHIP_CORE) && pattern.test(code))
        yield `${file} ${what}: use ${owner}`
    for (const key of code.match(CLUSTER_KEY) ?? [])
      if (clusterKeyOf(key) === undefined)
        yield `${file} uses the key ${key}: add it to CLUSTER_KEYS in consensus/state/keys.ts`
  }
}
