import { isDeepStrictEqual } from 'node:util'
import type { Config } from '../../config/types.ts'
import type { SettingsRecord } from './record.ts'
import { type SettingRow, settingRows } from './rows.ts'
import type { Surveyed } from './survey.ts'

/** A node that does not run with the value of a row. */
export interface Deviation {
  readonly node: string
  /** Its release lacks the setting; it waits for a restart; it has `cluster.ignore_settings`; it has another value. */
  readonly why: 'unknown' | 'restart' | 'ignores' | 'differs'
  readonly value: unknown
}

/** The settings of the cluster as one node sees them. */
export interface SettingsListing {
  /** ModifyIndex of the record; 0 without one. */
  readonly index: number
  /** No leader has confirmed that the record is the latest. */
  readonly stale: boolean
  readonly settings: readonly (SettingRow & { readonly deviations: readonly Deviation[] })[]
  /** Names of the living nodes that did not answer. */
  readonly silent: readonly string[]
}

/** The value of the record, else that of this node, for each setting of the cluster; and who runs with another one. */
export function compare(
  own: Config,
  record: SettingsRecord,
  nodes: readonly Surveyed[],
): Pick<SettingsListing, 'settings' | 'silent'> {
  const ownRows = settingRows(own, record).filter((row) => row.class === 'cluster')
  const rows = new Map(ownRows.map((row) => [row.name, row]))
  // The record counts here even if this node ignores it or does not know a name.
  for (const [name, { value, setBy, setAt }] of Object.entries(record)) {
    if (rows.get(name)?.from !== 'cluster')
      rows.set(name, { name, class: 'cluster', value, from: 'cluster', setBy, setAt })
  }
  return {
    settings: [...rows.values()].map((row) => ({
      ...row,
      deviations: nodes.flatMap((node) => deviationOf(row, node)),
    })),
    silent: nodes.filter(({ report }) => report === null).map(({ member }) => member.name),
  }
}

function deviationOf(
  { name, value: wanted, from }: SettingRow,
  { member, report }: Surveyed,
): readonly Deviation[] {
  if (report === null) return []
  const node = member.name
  if (!report.known.includes(name)) return [{ node, why: 'unknown', value: null }]
  const value = report.values[name] ?? null
  if (isDeepStrictEqual(value, wanted)) return []
  if (report.pending.includes(name)) return [{ node, why: 'restart', value }]
  if (report.ignores && from === 'cluster') return [{ node, why: 'ignores', value }]
  return name in report.values ? [{ node, why: 'differs', value }] : []
}
