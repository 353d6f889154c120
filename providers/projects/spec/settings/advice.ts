import { BACKUP_SETTINGS, DEPLOY_SETTINGS, SERVICE_SETTINGS, type Setting } from './table.ts'

const BY_FLAG = new Map<string | undefined, Setting>([
  ...Object.values<Setting>({ ...DEPLOY_SETTINGS, ...BACKUP_SETTINGS }).map(
    (each) => [each.flag?.split(' ')[0], each] as const,
  ),
  ['--standby-on', { ...SERVICE_SETTINGS.standby, flag: '--standby-on <node>' }],
])

/** The word after a flag is its value if it is a keyword, a placeholder, or has a character that words of a sentence lack. */
const VALUE = String.raw`(?:any|auto|manual|none)\b(?!,\w)|(?<=clude )"[^"]*"|"/[^"]*"|(?=[\w.,-]*[A-Z\d=/])[\w.,:=/-]*\w`
/** A flag in code quotes, a flag in a sentence, or else a quoted command or name, which is skipped. */
const MENTION = new RegExp(
  String.raw`\`(--[a-z-]+)(?: ([^\` ]+))?\`|(?<![\w-])(--[a-z-]+)(?: (${VALUE}))?|\`[^\`]*\`|"[^"]*"`,
  'g',
)

/** Tells whether a flag changes a setting that a file can have. */
export function isSettingFlag(flag: string): boolean {
  return BY_FLAG.has(flag.replace(/^--(no|remove)-/, '--'))
}

/** Rewords advice that names flags of `deploy` for a project whose file has the settings, where those flags would be refused. */
export function adviceForFile(text: string): string {
  const reworded = text.replace(
    MENTION,
    (whole, quoted?: string, quotedValue?: string, bare?: string, bareValue?: string) => {
      const [flag = '', value] = [quoted ?? bare, quotedValue ?? bareValue]
      if (flag === '--stop') return `no \`${BACKUP_SETTINGS.dump.key}:\``
      const setting = BY_FLAG.get(flag.replace(/^--no-/, '--'))
      if (setting === undefined) return whole
      const { key, many } = setting
      const [isNegated, isSwitch] = [flag.startsWith('--no-'), !setting.flag?.includes(' ')]
      if (isSwitch) return `\`${key}: ${!isNegated}\`${value === undefined ? '' : ` ${value}`}`
      if (isNegated) return `no \`${key}:\``
      if (value === undefined) return `\`${key}:\``
      if (many === 'by-service') return `\`${key}: { ${value.replace('=', ': ')} }\``
      if (many) return `\`${key}: [${value}]\``
      const [, service, own] = /^(?!meta\.)([^=]+)=(.+)$/.exec(value) ?? []
      return service ? `\`${key}: ${own}\` under x-constellation.services.${service}` : `\`${key}: ${value}\``
    },
  )
  // A repeated flag becomes one list.
  return reworded.replace(/\]` `standby_(in|ex)clude: \[/g, ', ')
}
