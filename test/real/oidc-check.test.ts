// @long: run by `npm run test:long`

import { playInOwnNamespace } from './docker/own-namespace.ts'

await playInOwnNamespace(['gitea', 'git', 'setpriv'], async () => {
  const { default: t } = await import('tap')
  const { signInSite } = await import('../agent/features/oidc/site.ts')
  const { startGitea } = await import('./page/sign-in/gitea.ts')
  t.setTimeout(240_000)
  t.test('`access oidc check` tells the mistakes with Gitea apart', { timeout: 230_000 }, async (t) => {
    const { set, check, url } = await signInSite(t)
    const sound = await startGitea(t, url)
    for (const [edit, expected] of [
      [{}, []],
      [{ issuer: `${sound.issuer}/acme` }, ['issuer']],
      [{ issuer: sound.issuer.replace('localhost', '127.0.0.1') }, ['issuer']],
      [{ clientId: 'wrong' }, ['client']],
      [{ clientSecret: 'wrong' }, ['client']],
      [{ url: 'https://other.example' }, ['redirect']],
      [{ groupsClaim: 'teams' }, ['claims']],
    ] as const) {
      await set({ ...sound, ...edit })
      const problems = (await check()).checks.filter(({ status }) => status === 'fail' || status === 'warn')
      t.strictSame(
        problems.map(({ name }) => name),
        expected,
        JSON.stringify({ edit, problems }),
      )
    }
  })
})
