// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

// The browser asks for addresses on the internet by itself, and from a network of its own it reaches none.
await playInOwnNamespace(['chromium', 'gitea', 'git', 'setpriv'], () => import('./page/sign-in/scenarios.ts'))
