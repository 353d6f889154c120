/* The recovery kit, and the files that the cluster and the backups give back. */

import { readFileSync, statSync } from 'node:fs'
import { composeFile } from '../compose.ts'
import { onHost } from '../observe.ts'
import { type ProjectOperation, when } from '../operation.ts'
import { violation } from '../oracle.ts'
import { newestBackup, restore } from './backups.ts'

interface Checked {
  readonly repositories: readonly { name: string; isOk: boolean; isFormer: boolean; problem: string | null }[]
}

export const KIT = {
  /** `kit a check|restore`: writes a kit. It must open the repository of the project, or restore its newest backup, also after `remove`. */
  kit: {
    weight: ({ backups }) => when(backups > 0, 3),
    draw(sketch, dice) {
      const then = dice.pick(['check', 'restore'])
      if (then === 'restore') Object.assign(sketch, { isDeployed: true, isStopped: false, isEdited: true })
      return [then]
    },
    async run(play, project, then) {
      const backup = play.cluster.hasKit ? await newestBackup(play, project) : undefined
      if (backup === undefined) return false
      const [file, fail] = [
        `/root/kit-${project.name}.txt`,
        (kind: string, text: string) => play.report(violation('kit', kind, text)),
      ]
      const written = await play.command(project, `recovery-kit ${file}`)
      const mode = statSync(onHost(play.cluster.host(project.desk), file), { throwIfNoEntry: false })?.mode
      if (mode === undefined) return fail('none', `there is no kit: ${written.text.trim()}`)
      if ((mode & 0o777) !== 0o600) fail('readable', `the kit has the mode ${mode.toString(8)}`)
      if (then === 'restore') return restore(play, project, backup, `--kit ${file}`)
      // The repositories of other sequences may be spoiled, so the exit code says nothing.
      const { out, text } = await play.command(project, `recovery-kit --check ${file} --json`)
      const { repositories = [] }: Partial<Checked> = JSON.parse(out || '{}')
      if (!play.cluster.hasFullDisk && !repositories.some(({ name, isOk }) => name === project.name && isOk))
        fail('closed', `the kit opens no repository of ${project.name}: ${text.trim()}`)
    },
  },
  /** `checkout a cluster|backup`: the Compose file must be the one that is deployed, or that was when the last backup was made. */
  checkout: {
    needs: 'checkout',
    weight: ({ isDeployed, backups }) => when(isDeployed || backups > 0, 1.5),
    draw: ({ isDeployed, backups }, dice) => [
      backups > 0 && (!isDeployed || dice.chance(0.5)) ? 'backup' : 'cluster',
    ],
    async run(play, project, from) {
      const backup = from === 'backup' ? project.backups.at(-1) : undefined
      const spec = from === 'backup' ? backup?.spec : project.mustRun && project.deployed
      if (!spec || backup?.id.includes(',') || play.cluster.hasFullDisk) return false
      const folder = `/root/checkout-${project.name}-${play.model.nextMarker()}`
      const words = `projects checkout ${project.name} ${folder} --json${backup ? ` --backup ${backup.id}` : ''}`
      const { isDone, out, text } = await play.command(project, words)
      if (!isDone) return play.report(violation('kit', 'no-checkout', `"${words}" fails: ${text.trim()}`))
      const file = onHost(play.cluster.host(project.desk), `${JSON.parse(out).folder}/compose.yaml`)
      if (readFileSync(file, 'utf8').trim() !== composeFile(project, spec))
        play.report(violation('kit', 'other-files', `"${words}" gives another Compose file`))
    },
  },
} satisfies Record<string, ProjectOperation>
