import { LIMITS } from '../../../discovery/catalog/limits.ts'
import { GATE_LABEL } from '../../reach/wishes.ts'
import { isConfigLabel, TOO_LONG } from '../../traefik/syntax/labels.ts'
import type { DockerProblem } from './problem.ts'

/** The texts of labels that become a part of the instance. */
interface LabelTexts {
  /** Without those for meta. */
  readonly labels: readonly (readonly [label: string, value: string])[]
  readonly meta: readonly (readonly [key: string, value: string])[]
  readonly tags: readonly string[]
}

const META = 'constellation.meta.'

/**
 * Leaves out the texts that the catalog would refuse. Without one of its labels a router could lose its authentication. So a
 * label of an object of Traefik leaves a mark if it is too long, which the view takes for a mistake in that object. If any other
 * text for Traefik is left out, all for Traefik are.
 */
export function withinLimits({ labels, meta, tags }: LabelTexts): {
  readonly labels: Readonly<Record<string, string>>
  readonly meta: Readonly<Record<string, string>>
  readonly tags: readonly string[]
  readonly problems: readonly DockerProblem[]
} {
  const problems: DockerProblem[] = []
  let isWhole = true
  const leaveOut = (label: string, why: string, isMarked = false): false => {
    const isHarmless = isMarked || !isForTraefik(label.startsWith(META) ? label.slice(META.length) : label)
    isWhole &&= isHarmless
    const about = label.slice(0, 80)
    const more = isHarmless ? '' : '. None of its labels for Traefik are used'
    problems.push({ code: 'value', about, message: `${about} is left out: ${why}${more}` })
    return false
  }
  /** One problem for all of them. */
  const leaveOutRest = (rest: readonly string[], why: string): void => {
    const named = rest.find(isForTraefik) ?? rest[0]
    if (named !== undefined) leaveOut(named, why)
  }
  const ofMeta = `a node takes ${LIMITS.metaPairs} of them, with keys of ${LIMITS.metaKeyChars} and values of ${LIMITS.metaValueChars} characters`
  const ofLabels = `a label may have ${LIMITS.labelKeyChars} characters and its value ${LIMITS.labelValueChars}`
  const keptMeta = meta.filter(([key, value], at) => {
    const isKey = key !== '' && key.length <= LIMITS.metaKeyChars
    const fits = isKey && value.length <= LIMITS.metaValueChars && at < LIMITS.metaPairs
    return fits || leaveOut(META + key, ofMeta)
  })
  const short = [
    ...labels.flatMap(([label, value]): LabelTexts['labels'] => {
      if (label.length <= LIMITS.labelKeyChars && value.length <= LIMITS.labelValueChars)
        return [[label, value]]
      const isMarked = isConfigLabel(label)
      leaveOut(label, ofLabels, isMarked)
      return isMarked
        ? [[label.slice(0, LIMITS.labelKeyChars - TOO_LONG.length).toWellFormed() + TOO_LONG, '']]
        : []
    }),
    ...keptMeta.map(([key, value]) => [META + key, value] as const),
  ]
  // Without this label the routes would lead around the gate, so it is never among those that are too many.
  short.sort(([a], [b]) => Number(b === GATE_LABEL) - Number(a === GATE_LABEL))
  leaveOutRest(
    short.slice(LIMITS.labels).map(([label]) => label),
    `an instance has at most ${LIMITS.labels} labels`,
  )
  leaveOutRest(tags.slice(LIMITS.tags), `an instance has at most ${LIMITS.tags} tags`)
  const isKept = (text: string) => isWhole || !isForTraefik(text)
  return {
    labels: Object.fromEntries(short.slice(0, LIMITS.labels).filter(([label]) => isKept(label))),
    meta: Object.fromEntries(keptMeta.filter(([key]) => isKept(key))),
    tags: tags.slice(0, LIMITS.tags).filter(isKept),
    problems,
  }
}

function isForTraefik(text: string): boolean {
  return text.toLowerCase().startsWith('traefik.')
}
