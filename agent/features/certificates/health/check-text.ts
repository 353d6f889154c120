import { abridged } from '../../../../runtime/text.ts'
import { counted, lasting, listed } from '../../../../runtime/words.ts'
import { paragraphs, renderTable } from '../../../cli/table.ts'
import type { CheckAnswer, CheckedHost, NameCheckResult, TrialAnswer } from './model.ts'
import { UNTRUSTED } from './shared.ts'

const HOSTS_MAX = 6

const SERVES: Readonly<Record<string, string>> = {
  cluster: "the cluster's",
  own: 'its own',
  invalid: 'its own',
  default: "Traefik's default",
  none: 'nothing',
  passed: 'passthrough',
  failed: '-',
}

/** One row for each name and the hosts that serve the same for it; then the hosts that were not looked at. */
export function checkText({ hosts, names }: CheckAnswer, nowMs = Date.now()): readonly string[] {
  if (names.length === 0)
    return ['No name has or wants a certificate. Name one to see what the hosts serve for it.']
  const fails = (results: readonly NameCheckResult[]): number =>
    Number(results.some(({ problem }) => problem !== null))
  // Of hundreds of rows, a terminal shows the last.
  const rows = names
    .toSorted((a, b) => fails(a.results) - fails(b.results))
    .flatMap(({ name, results }) =>
      [...Map.groupBy(results, (result) => JSON.stringify(cellsOf(result, nowMs)))].map(([cells, same]) => [
        name,
        abridged(
          same.map(({ node }) => node),
          HOSTS_MAX,
        ),
        ...JSON.parse(cells),
      ]),
    )
  const results = names.flatMap((each) => each.results.map((result) => ({ ...result, id: each.certificate })))
  const hints = [
    results.some(({ problem }) => problem === UNTRUSTED) &&
      'If the CA is your own, give its root with --roots FILE.',
    results.some(({ id, serves }) => id !== null && !['cluster', 'passed', 'failed'].includes(serves)) &&
      "`constellation doctor` says why a host does not serve the cluster's certificate.",
    results.some(({ id, problem }) => id === null && problem !== null) &&
      `The cluster has no certificate for ${listed(names.flatMap(({ name, certificate }) => (certificate === null ? name : [])))}.`,
  ]
  return paragraphs([
    renderTable(['NAME', 'HOSTS', 'SERVES', 'ISSUER', 'ENDS', 'VERIFIES'], rows, 'No Traefik was looked at.'),
    [...Map.groupBy(hosts, whyUnseen)].flatMap(([why, same]) =>
      why === null ? [] : `${listed(same.map(({ node }) => node))}: ${why}`,
    ),
    hints.filter((hint) => hint !== false),
  ])
}

function cellsOf({ serves, issuer, notAfter, problem }: NameCheckResult, nowMs: number): readonly string[] {
  // Each Traefik makes a default certificate of its own, and their dates mean nothing.
  const ends = serves === 'default' || notAfter === null ? '-' : endText(notAfter, nowMs)
  const verifies = serves === 'passed' ? '-' : problem === null ? 'yes' : `no: ${problem}`
  return [SERVES[serves] ?? serves, (serves !== 'default' && issuer) || '-', ends, verifies]
}

function endText(notAfter: string, nowMs: number): string {
  const leftMs = Date.parse(notAfter) - nowMs
  return `${notAfter.slice(0, 10)} (${leftMs < 0 ? `${lasting(-leftMs)} ago` : `in ${lasting(leftMs)}`})`
}

function whyUnseen({ state, places }: CheckedHost): string | null {
  if (state === 'seen') return null
  if (state === 'no-traefik') return 'no Traefik on this host polls its agent'
  if (state === 'not-found')
    return `no Traefik answers a handshake at ${listed(places)}; start it, or name one of its ports in certificates.entrance`
  return state === 'old-release'
    ? 'its agent is of a release without certificates; upgrade it'
    : 'its agent gave no answer'
}

/** One row for each name that was tried. */
export function trialText(trials: TrialAnswer['trials']): readonly string[] {
  const rows = trials.map(({ name, challenge, isStaged, problem }) => [
    name,
    challenge ?? '-',
    problem !== null
      ? `failed: ${[problem, ...(problem.also ? [problem.also] : [])].map(({ code, message }) => `${message} (${code})`).join('; ')}`
      : `ok: ${isStaged ? 'the staging CA has validated it' : 'the cluster sees its own answer, and the CA answers'}`,
  ])
  return renderTable(['NAME', 'CHALLENGE', 'TRIAL'], rows, '')
}

/** Why the command fails; empty if it does not. A host without a Traefik is sound while another has one. */
export function failuresOf({ hosts, names }: CheckAnswer, trials: TrialAnswer['trials']): readonly string[] {
  if (names.length === 0) return []
  const bad = names.filter(({ results }) => results.some(({ problem }) => problem !== null))
  const unseen = hosts
    .filter(({ state }) => state !== 'seen' && state !== 'no-traefik')
    .map(({ node }) => node)
  const failed = trials.filter(({ problem }) => problem !== null)
  return [
    bad.length > 0 && `${counted(bad.length, 'name does', 'names do')} not verify on every host`,
    unseen.length > 0 && `${listed(unseen)} could not be checked`,
    hosts.every(({ state }) => state === 'no-traefik') && 'no host has a Traefik that polls its agent',
    failed.length > 0 && `${counted(failed.length, 'trial')} failed`,
  ].filter((failure) => failure !== false)
}
