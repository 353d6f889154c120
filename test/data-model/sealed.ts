/* The rule for a project whose env file SOPS has encrypted. */

import { MARKERS } from '../providers/sops/fixtures.ts'
import { containersOn } from './observe.ts'
import { violation } from './oracle.ts'
import type { Play } from './play.ts'

/** Checks that each running service has the decrypted variable, and that no command has printed it. */
export async function checkSealed(play: Play): Promise<void> {
  for (const project of play.projects.filter(({ deployed }) => deployed?.sealedEnvFile)) {
    const running = await Promise.all(play.cluster.living.map((host) => containersOn(host, [project.name])))
    for (const { host, service, id } of running.flat()) {
      const { out: variables } = await play.cluster.host(host).run(`docker exec ${id} env`)
      // A container that has ended meanwhile has no variables at all.
      if (variables === '') continue
      const where = `${service} of ${project.name} on ${host}`
      if (variables.includes(`TOKEN=${MARKERS.envFile}`)) play.log(`${where} has the decrypted variable`)
      else play.report(violation('sops', 'lacking', `${where} lacks the decrypted variable`))
    }
    if (play.printed.get(project)?.some((text) => text.includes(MARKERS.envFile)))
      play.report(violation('sops', 'printed', `a command has printed the secret of ${project.name}`))
  }
}
