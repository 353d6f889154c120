import { survey } from './audit.ts'
import type { Project } from './model.ts'
import type { Play, Result } from './play.ts'

/** Reads the prompt of a command that deletes data, tells the ledger what that has named, and confirms it. */
export async function deleteConfirmed(play: Play, project: Project, words: string): Promise<Result> {
  const { ledger } = play.watch
  // Without --yes and without a terminal, the command only prints its prompt.
  const asked = await play.command(project, words)
  if (asked.isDone) return asked
  if (asked.text.includes('--yes')) {
    const found = (await survey(play))?.found
    for (const entry of ledger.entries.values()) entry.finds = found?.get(entry.file) ?? entry.finds
    play.report(...ledger.judgeOffers(found ?? new Map()))
    const isEmptying = words.startsWith('projects data')
    ledger.confirm(asked.text, ({ state }) => !play.cluster.hasTrash || (isEmptying && state === 'trash'))
    // Nobody knows what the places of a silent host have had.
    if (found === undefined && (isEmptying || !play.cluster.hasTrash)) ledger.allowLoss(() => true)
  }
  play.auditsThoroughly = true
  return play.change(project, `${words} --yes`)
}
