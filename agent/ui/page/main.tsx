import { computed, signal } from '@preact/signals'
import { render, type VNode } from 'preact'
import { useLayoutEffect, useMemo, useState } from 'preact/hooks'
import { Api } from './data/api.ts'
import { type App, AppContext } from './data/app.ts'
import { Live } from './data/live.ts'
import { judgeServices } from './data/services.ts'
import { Shell } from './shell.tsx'

const BASE = location.origin + location.pathname.replace(/ui\/?$/, '')
const STORED = `token ${BASE}`

function Page(): VNode {
  const [visit, setVisit] = useState(() => ({ count: 0, secret: storage()?.getItem(STORED) ?? null }))
  const signIn = async (secret: string | null): Promise<void> => {
    if (secret === null) storage()?.removeItem(STORED)
    else {
      await new Api(BASE, secret).get('api/v1/access/whoami')
      storage()?.setItem(STORED, secret)
    }
    if (location.hash === '#/sign-in') location.replace('#/overview')
    setVisit({ count: visit.count + 1, secret })
  }
  const app = useMemo(() => createApp(visit.secret, signIn), [visit])
  useLayoutEffect(() => followWhileVisible(app), [app])
  return (
    <AppContext.Provider key={visit.count} value={app}>
      <Shell />
    </AppContext.Provider>
  )
}

/** Null in a browser that blocks storage. The token then lasts until a reload. */
function storage(): Storage | null {
  try {
    return sessionStorage
  } catch {
    return null
  }
}

function createApp(secret: string | null, signIn: App['signIn']): App {
  const live = new Live()
  const findings = computed(() => live.cluster.value?.findings)
  return {
    api: new Api(BASE, secret),
    live,
    rows: computed(() => judgeServices(live.services.value.values(), findings.value ?? [])),
    question: signal(null),
    notice: signal(''),
    actions: signal(0),
    hasToken: secret !== null,
    signIn,
  }
}

/** A hidden tab closes its stream: a browser has only six connections to a host. Returns the way to stop. */
function followWhileVisible({ api, live }: App): () => void {
  let following = new AbortController()
  const adapt = (): void => {
    following.abort()
    following = new AbortController()
    if (!document.hidden) void live.follow(api, following.signal)
  }
  adapt()
  document.addEventListener('visibilitychange', adapt)
  return () => {
    following.abort()
    document.removeEventListener('visibilitychange', adapt)
  }
}

render(<Page />, document.getElementById('page') as HTMLElement)
