import type { Hosts, Placement } from '../../../../providers/projects/project.ts'
import { renderTable } from '../../../cli/table.ts'
import { counted } from '../../../findings/words.ts'

const LABEL_WIDTH = 10
// biome-ignore lint/suspicious/noControlCharactersInRegex: it finds the colours of a terminal
const COLOURS = /\u001b\[[\d;]*m/g

export const STALE_NOTE = 'warning: this node has no leader, so it may have missed changes'

/** Aligned rows, the first after a label and the others below it. No rows give no lines. */
export function section(label: string, rows: readonly (string | readonly string[])[]): readonly string[] {
  const cells = rows.map((row) => [row].flat())
  const blanks = Array.from({ length: Math.max(0, ...cells.map((row) => row.length)) }, () => '')
  return renderTable(blanks, cells, '')
    .slice(1)
    .map((line, i) => `${(i === 0 ? `${label}:` : '').padEnd(LABEL_WIDTH)}${line}`)
}

/** "2 copies on any host", "2 to 5 copies at 70% CPU on hosts with zone=attic, with failback". */
export function placementText({ on, copies: { min, max }, cpu, isOnce, failsBack }: Placement): string {
  const count = min === max ? counted(min, 'copy', 'copies') : `${min} to ${max} copies`
  const load = cpu === null || min === max ? '' : ` at ${cpu}% CPU`
  return `${count}${load} on ${hostsText(on, min)}${isOnce ? ', never two at once' : ''}${failsBack ? ', with failback' : ''}`
}

function hostsText(on: Hosts, copies: number): string {
  if (on.kind === 'any') return 'any host'
  if (on.kind === 'nodes') return `${on.nodes.length > copies ? 'any of ' : ''}${on.nodes.join(', ')}`
  return `hosts with ${Object.entries(on.meta)
    .map((pair) => pair.join('='))
    .join(', ')}`
}

/** An ISO 8601 time in the zone of the caller: "2026-01-31 12:00:07". */
export function localTime(iso: string): string {
  const time = new Date(iso)
  if (Number.isNaN(time.getTime())) return iso
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000)
    .toISOString()
    .slice(0, 19)
    .replace('T', ' ')
}

/** The first 12 digits of a digest are enough for people. */
export function shortDigests(text: string): string {
  return text.replace(/(sha256:[\da-f]{12})[\da-f]{52}/g, '$1')
}

/** A line of a container without colours and tabs, which printing would spell out like all other controls. */
export function plainText(text: string): string {
  return text.replace(COLOURS, '').replaceAll('\t', '    ')
}
