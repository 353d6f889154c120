/* The program of the helper container. It loads no library, so that it starts fast and stays small. */

import { servePools } from './helper/serve.ts'

servePools(process.argv[3] ?? '')
