import { codeList, withRows } from './tables.ts'

/** What the page shows of a setting. */
interface SettingSpec {
  readonly kind: { readonly allowed: string }
  readonly default: string
  readonly doc: string
  readonly flag?: string
  readonly class?: string
  readonly reloadable?: boolean
}

/** The page with an up-to-date row for each setting, given by its path. @throws Error if it has no block for one */
export function withSettings(text: string, settings: Iterable<readonly [string, SettingSpec]>): string {
  const rows = [...settings].map(([path, setting]) => ({
    name: path,
    cells: [
      codeList(setting.flag === undefined ? [path] : [path, setting.flag]),
      setting.default,
      setting.doc,
      // The page explains durations once.
      setting.kind.allowed.replace(' such as "30m" or "1h30m"', ''),
      [setting.class, setting.reloadable ? 'reload' : undefined].filter(Boolean).join(', '),
    ],
  }))
  return withRows(text, 'settings', ['Setting', 'Default', 'Meaning', 'Allowed', 'Marks'], rows)
}
