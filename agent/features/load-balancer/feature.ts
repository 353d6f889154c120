import type { Feature } from '../../contract/feature.ts'
import { LB_CODES } from './codes.ts'
import { LB_SETTINGS, type LbConfig } from './settings.ts'

/** The node that takes the visitors, and the floating addresses. */
export const LOAD_BALANCER: Feature<LbConfig> = {
  name: 'lb',
  settings: LB_SETTINGS,
  codes: LB_CODES,
  setup: {
    flags: [
      {
        name: 'address',
        title: 'the floating address',
        value: 'ip',
        description: 'unused address of the local network that follows a living host',
        setting: 'lb.address',
      },
      {
        name: 'project-addresses',
        title: 'the addresses of projects',
        description:
          'let this host take the addresses of "deploy --address"; a floating address includes that',
      },
    ],
    load: () => import('./setup.ts'),
  },
  load: () => import('./part.ts'),
}
