/* What it costs a project with a standby if the agent of its holder is away on a busy machine. */

import type { Host } from '../../real/hosts/host.ts'
import type { ProjectSite } from '../projects/site.ts'
import type { Scene } from '../scenes.ts'
import { Gitea } from '../standby/gitea.ts'

const AWAY_SECONDS = 30
const BUSY_LOOPS = `for n in 1 2 3 4; do timeout ${AWAY_SECONDS + 10} sh -c 'while :; do :; done' & done; wait`
const signal = (name: string): string => `systemctl kill --kill-whom=main -s ${name} constellation`

const FAULTS: Readonly<Record<string, string>> = {
  'kill -9': `${signal('KILL')}; systemctl stop constellation; sleep ${AWAY_SECONDS}; systemctl start constellation`,
  // The watchdog of systemd may have replaced the frozen agent by then.
  SIGSTOP: `${signal('STOP')}; sleep ${AWAY_SECONDS}; ${signal('CONT')} || :`,
}

export const SILENT_AGENT: Scene<ProjectSite> = {
  what: `a holder whose agent is dead or frozen for ${AWAY_SECONDS} s beside four busy loops keeps its containers and all writes`,
  async play(site) {
    using gitea = new Gitea(site)
    await gitea.start()
    for (let round = 0; round < site.options.rounds; round++)
      for (const [fault, command] of Object.entries(FAULTS)) {
        const { holder, epoch } = await gitea.armed()
        const startedAt = await startOf(gitea, holder)
        await gitea.losesNothing(`${fault} on ${holder.name}`, async () => {
          await Promise.all([holder.must(BUSY_LOOPS), holder.must(command)])
          await site.voters()
        })
        if ((await gitea.armed()).epoch !== epoch) throw new Error(`${fault} has caused a takeover`)
        if ((await startOf(gitea, holder)) !== startedAt) throw new Error(`${fault} has restarted Gitea`)
      }
  },
}

function startOf({ name }: Gitea, host: Host): Promise<string> {
  return host.must(`docker inspect -f {{.State.StartedAt}} ${name}`)
}
