import type { FeatureSetup } from '../../../contract/setup.ts'
import { OPEN_PORTS } from './firewall.ts'

/** `--open-ports` of `init`, `join` and `setup`. `HostSetup` does the work, because it needs the ports of all features. */
export const FIREWALL_SETUP: FeatureSetup = {
  flags: [
    {
      name: OPEN_PORTS,
      title: 'firewall',
      description: 'let other hosts and visitors through an active ufw or firewalld',
    },
  ],
  load: () => import('./open-ports.ts'),
}
