/* An agent that saves the folder `endless` until it is killed. */

import { join } from 'node:path'
import { signal } from '../pools/site.ts'
import { agentOf, orderOf } from './site.ts'

const { folder, socket, port, access } = JSON.parse(process.env.ORDER ?? '')
await agentOf('n3', folder, socket, port)
  .open(access)
  .save(orderOf([{ place: { path: join(folder, 'endless') }, path: 'endless' }]), signal)
