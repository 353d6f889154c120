import type { VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { url } from './data/api.ts'
import { useApp } from './data/app.ts'
import type { PageLocation } from './place.ts'

const TABS = [
  'Overview',
  'Services',
  'Projects',
  'Files',
  'Hosts',
  'Keys',
  'Locks',
  'DNS',
  'Certificates',
  'Timeline',
  'Settings',
  'Tokens',
]

export function Header({ place }: { readonly place: PageLocation }): VNode {
  const cluster = useApp().live.cluster.value?.self.cluster
  const screen = place.screen === 'key' ? 'keys' : place.screen || 'overview'
  const current = TABS.find((tab) => tab.toLowerCase() === screen)
  useLayoutEffect(() => {
    document.title = [place.name || current, cluster, 'Constellation'].filter(Boolean).join(' · ')
  }, [place.name, current, cluster])
  return (
    <header>
      <b>{cluster ?? 'Constellation'}</b>
      <nav>
        {TABS.map((tab) => (
          <a key={tab} href={`#/${tab.toLowerCase()}`} aria-current={tab === current ? 'page' : undefined}>
            {tab}
          </a>
        ))}
      </nav>
      {cluster !== undefined && <Search search={place.search} />}
    </header>
  )
}

function Search({ search }: Pick<PageLocation, 'search'>): VNode {
  const input = useRef<HTMLInputElement>(null)
  useLayoutEffect(() => {
    // The URL is read again, because the next letter may have been typed since this was drawn.
    if (input.current)
      input.current.value = new URLSearchParams(location.hash.replace(/^[^?]*/, '')).get('q') ?? ''
  }, [search])
  useLayoutEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      if (event.key !== '/' || (event.target as Element).closest('input, dialog')) return
      event.preventDefault()
      input.current?.focus()
    }
    addEventListener('keydown', focus)
    return () => removeEventListener('keydown', focus)
  }, [])
  const find = (text: string): void => {
    const target = url`#/services?q=${text}`
    // One search is one step of the history.
    if (location.hash.startsWith('#/services?')) location.replace(target)
    else location.assign(target)
  }
  return (
    <input
      ref={input}
      type="search"
      aria-label="Search"
      aria-keyshortcuts="/"
      placeholder="Service, host, rule, container"
      onInput={(event) => find(event.currentTarget.value)}
    />
  )
}
