import { useLayoutEffect, useState } from 'preact/hooks'

/** What the URL says after its `#`: `/SCREEN/NAME?q=SEARCH`. */
export interface PageLocation {
  readonly screen: string
  readonly name: string
  readonly search: string
}

export function usePlace(): PageLocation {
  const [hash, setHash] = useState(location.hash)
  useLayoutEffect(() => {
    const follow = (): void => setHash(location.hash)
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [])
  const [, screen = '', name = '', query] = /^#\/([^/?]*)\/?([^?]*)(.*)$/.exec(hash) ?? []
  return { screen, name: decoded(name), search: new URLSearchParams(query).get('q') ?? '' }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
