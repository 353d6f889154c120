import type { NotifyOptions } from '../../../providers/notify/options.ts'
import type { Feature } from '../../contract/feature.ts'
import { NOTIFY_CODES } from './codes.ts'
import { notifyCommand } from './command.ts'
import { NOTIFY_SETTINGS } from './settings.ts'

/** Notifications about findings, a heartbeat, and the relay of events. */
export const NOTIFY: Feature<NotifyOptions> = {
  name: 'notify',
  settings: NOTIFY_SETTINGS,
  codes: NOTIFY_CODES,
  commands: [{ group: 'Cluster', summary: 'Test notifications and show their queue', build: notifyCommand }],
  load: () => import('./part.ts'),
}
