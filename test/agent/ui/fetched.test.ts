import t from 'tap'
import type { OverviewUpdate } from '../../../agent/ui/model.ts'
import { listen } from '../http/harness.ts'
import { routed, scene } from './scene.ts'

t.test('routes count as fetched only if a Traefik got them as they are now', async (t) => {
  const { app, run } = scene(1)
  t.teardown(() => app.close())
  const overview = `http://127.0.0.1:${await listen(app)}/api/v1/ui/overview`
  const poll = (userAgent: string) =>
    app.inject({ url: '/api/v1/traefik?wait=1s&local=1', headers: { 'user-agent': userAgent } })
  /** What a page shows that is opened now. */
  const shown = async () => {
    const reader = (await fetch(overview)).body.pipeThrough(new TextDecoderStream()).getReader()
    const { parts }: OverviewUpdate = JSON.parse((await reader.read()).value.slice('data: '.length))
    await reader.cancel()
    return parts.poll
  }
  for (const userAgent of ['curl/8.5.0', 'Wget/1.21', 'Mozilla/5.0']) await poll(userAgent)
  t.equal(await shown(), null)
  await poll('Go-http-client/1.1')
  run('n1', [routed('web')])
  await poll('curl/8.5.0')
  t.match(await shown(), { isCurrent: false }, 'Traefik polled before the route existed')
  await poll('Go-http-client/1.1')
  t.match(await shown(), { node: 'n1', isCurrent: true })
})
