import { isPlaceholder } from '../../../../../providers/projects/spec/command-line.ts'
import { dataLink, projectLink } from '../../place.ts'
import { setSecret } from '../secrets.tsx'
import { button, type Entry, screenLink } from './remedy.ts'

const choice =
  (label: string, linkTo: (project: string) => string): Entry =>
  ({ NAME = '' }) =>
    isPlaceholder(NAME)
      ? null
      : { label, screen: 'projects', href: linkTo(NAME.replace(/\/.*/, '')), right: 'project:write' }

const chooseBackup = choice('Choose a backup', (name) => projectLink(name, 'data'))
const changeSetting = screenLink('Change the setting', 'settings', 'operator:write')

/** The remedies for commands that have a placeholder. Each leads to where the page asks for the value, and none sends a word of the command. */
export const OF_TEMPLATES: Readonly<Record<string, Entry>> = {
  'projects restore NAME --backup ID': chooseBackup,
  'projects restore NAME --at TIME': chooseBackup,
  'projects move NAME HOST [--existing] [--empty]': choice('Choose a host', projectLink),
  'projects scale NAME COPIES': choice('Choose the copies', projectLink),
  'projects backup NAME --to TARGET': choice('Choose a target', projectLink),
  'deploy FOLDER --name NAME': choice('Edit the files', (name) => projectLink(name, 'files')),
  'projects data NAME --delete ID': choice('Choose what to delete', (name) => dataLink(name, 'old')),
  'projects data NAME': screenLink('Choose a project', 'projects'),
  'secrets set NAME': () => button('Set a secret', 'project:write', setSecret),
  'settings set KEY VALUE': changeSetting,
  'settings unset KEY': changeSetting,
}
