// @long: run by `npm run test:long`

import { runScenarios, sceneTest } from './tunnels/run.ts'
import { CONNECTIONS_MAX, WHO_MAY_SCENARIOS } from './tunnels/who-may.ts'

const settings = {
  home: { reach: { connections_max: CONNECTIONS_MAX.home } },
  third: { mesh: { behind_nat: true } },
  fourth: { reach: { connections_max: CONNECTIONS_MAX.fourth } },
}

await sceneTest('who may use a tunnel', { settings }, async (t, scene) => {
  const { home, third } = scene
  home.drop(`ip saddr ${third.site.host}`)
  third.drop(`ip saddr ${home.site.host}`)
  await runScenarios(t, scene, WHO_MAY_SCENARIOS)
})
