import type { VNode } from 'preact'
import type { Check } from '../../model.ts'
import { url } from '../data/api.ts'
import { clock, type StatusLabel } from '../data/words.ts'

export function State({ of: { tone, word } }: { readonly of: StatusLabel }): VNode {
  return <span class={`state ${tone}`}>{word}</span>
}

/** A link to a host or a service. */
export function Named({ kind, name }: { readonly kind: 'hosts' | 'services'; readonly name: string }): VNode {
  return <a href={url`#/${kind}/${name}`}>{name}</a>
}

export function Time({ at }: { readonly at: number | string }): VNode {
  return <time dateTime={new Date(at).toJSON()}>{clock(at)}</time>
}

/** Sets what stands between backticks as code. A full stop after the last command would be copied with it. */
export function Prose({ text }: { readonly text: string }): VNode {
  return (
    <>
      {text
        .replace(/`\.$/, '`')
        .split('`')
        .map((part, i) => (i % 2 === 0 ? part : <code key={i}>{part}</code>))}
    </>
  )
}

export function Outputs({ checks }: { readonly checks: readonly Check[] }): VNode {
  return (
    <>
      {checks.map(({ name, output }, i) => (
        <pre key={i}>
          {name}: {output.trim() || 'no output'}
        </pre>
      ))}
    </>
  )
}
