import {
  BACKUP_SETTINGS,
  DEPLOY_SETTINGS,
  type Setting,
  type Settings,
} from '../../providers/projects/spec/settings/table.ts'
import { table, withBlocks } from './tables.ts'

const FORMS = { list: 'One value, or a list.', 'by-service': 'A mapping from services to values.' }

/** Writes the tables of the keys below `x-constellation.deploy` into a page. */
export function withDeployKeys(text: string): string {
  return withBlocks(
    withBlocks(text, 'keys', () => tableOf(DEPLOY_SETTINGS)),
    'backup',
    () => tableOf(BACKUP_SETTINGS),
  )
}

/** Describes the key of a setting in sentences. */
export function meaningOf({ description, ofKey, many }: Setting): string {
  const sentence = `${description.replace(/^./, (first) => first.toUpperCase())}${ofKey ? `: ${ofKey}` : ''}.`
  return many ? `${sentence} ${FORMS[many]}` : sentence
}

function tableOf(settings: Settings): string {
  const code = (text: string | undefined): string => (text === undefined ? '' : `\`${text}\``)
  return table(
    ['Key', 'Default', 'Flag', 'Meaning'],
    Object.values(settings).map((each) => [
      code(each.key),
      code(each.byDefault),
      code(each.flag?.split(' ')[0]),
      meaningOf(each),
    ]),
  )
}
