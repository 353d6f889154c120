/* The program of the helper container of a move. It loads no library, so that it starts fast. */

import { readFileSync } from 'node:fs'
import { SerialQueue } from '../../../../../runtime/serial-queue.ts'
import { serveCalls } from '../../../../helpers/inside/server.ts'
import { PLACES_PATH } from './invocation.ts'
import { Tree } from './tree.ts'

/** The text changes when a mounted folder is renamed or deleted on the host. This container would go on seeing the old folder. */
function mountedFolders(): string {
  const rows = readFileSync('/proc/self/mountinfo', 'latin1').split('\n')
  return rows.filter((row) => row.includes(` ${PLACES_PATH}/`)).join()
}

const mounted = mountedFolders()
const tree = new Tree(PLACES_PATH)
const queue = new SerialQueue()

serveCalls(({ method, args }, call) =>
  queue.run(() => {
    if (mountedFolders() !== mounted) throw new Error('a folder with data has been replaced')
    return Reflect.get(tree, method).call(tree, call, ...args)
  }),
).once('listening', () => process.stdout.write('listening\n'))
