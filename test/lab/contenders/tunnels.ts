import type { Contender } from '../contender.ts'
import type { Step } from '../quick-start.ts'
import { ask, constellation } from './constellation.ts'

/** The row `route` registers a port of the host, which the site does not have here. */
const HOST_SERVER = 'docker run -d -p 8080:80 nginx'

const quickStart = constellation('on', withoutPorts)

/** Every request for the site passes an agent, and most pass two. */
export const TUNNELS: Contender = {
  ...quickStart,
  name: 'tunnels',
  summary: 'the quick start without `ports:` in the Compose file, with access control on',
  async install(lab) {
    await quickStart.install(lab)
    await lab.onAll(HOST_SERVER)
    const document = await ask(lab.hosts[0], '/api/v1/traefik')
    if (document.includes('//10.0.0.')) throw new Error(`Traefik gets past the tunnels: ${document}`)
  },
}

function withoutPorts(step: Step): Step {
  return 'file' in step ? { ...step, text: step.text.replace(/^ *ports:.*\n/m, '') } : step
}
