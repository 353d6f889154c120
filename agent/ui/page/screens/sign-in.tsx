import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { type ApiError, UNKNOWN_TOKEN } from '../data/api.ts'
import { useApp } from '../data/app.ts'
import { Field } from '../parts/dialog.tsx'
import { Head } from '../parts/layout.tsx'

export function SignInScreen(): VNode {
  const { signIn, live, hasToken } = useApp()
  const [error, setError] = useState('')
  const submit = (event: Event): void => {
    event.preventDefault()
    const secret = String(new FormData(event.target as HTMLFormElement).get('secret')).trim()
    signIn(secret).catch(({ status, message }: ApiError) =>
      setError(status === 403 ? UNKNOWN_TOKEN : message),
    )
  }
  const isPartial = hasToken && live.identity.value !== null && live.denial.value !== null
  const problem = error || (hasToken ? live.denial.value : null)
  return (
    <>
      <Head
        title="Sign in"
        note={
          isPartial
            ? 'Your token may not see the whole cluster. Projects, Files, Keys, Locks and Timeline show what it may read.'
            : 'This cluster asks for a token. The web UI keeps it until you close this tab.'
        }
      />
      <form class="sign-in" onSubmit={submit}>
        <Field label="Secret of the token">
          <input type="password" name="secret" autocomplete="current-password" pattern="[ -~]+" required />
        </Field>
        {!isSecureContext && (
          <p class="warn">This connection has no TLS, so the network can read the secret.</p>
        )}
        {problem && (
          <p class="bad" role="alert">
            {problem}
          </p>
        )}
        <div class="actions">
          <button type="submit">Sign in</button>
        </div>
      </form>
      <p class="empty">
        To see hosts and services:{' '}
        <code>constellation access token create --policy builtin/global-read-only</code>
      </p>
    </>
  )
}
