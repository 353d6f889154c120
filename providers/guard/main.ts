/* The program of the guard's container. It loads no library, so that it starts fast and stays small. */

import { runGuard } from './program.ts'

void runGuard(process.argv.slice(3))
