// @long
import t from 'tap'
import { unavailable } from '../../real/docker/own-namespace.ts'
import { currentProcess } from '../kernel/process.ts'
import { installRestic } from '../programs/restic/restic.ts'
import { sameInBoth } from './contract.ts'
import { STEPS } from './restic/steps.ts'
import { Trial } from './restic/trial.ts'

t.setTimeout(300_000)

t.test(
  'the life of a repository',
  { timeout: 300_000, skip: unavailable(['restic']) ?? false },
  async (t) => {
    await sameInBoth(t, async (folder) => {
      const own = currentProcess()
      if (own !== undefined) {
        installRestic(own.host)
        own.env.PATH = '/usr/bin'
      }
      using trial = await Trial.begin(folder)
      const seen: Record<string, unknown> = {}
      for (const step of STEPS) seen[step.name] = await step(trial)
      return seen
    })
  },
)
