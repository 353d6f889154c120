/* The program of the helper containers, which work on the files of the host as root. It loads no library, so that it starts fast. */

import { runTask } from './helper/tasks.ts'

void runTask(process.argv.slice(3)).then((code) => {
  process.exitCode = code
})
