import type { Test } from 'tap'
import type { CertificateRoutesContext } from '../../../../agent/features/certificates/manage/managed.ts'
import { describeCertificate } from '../../../../providers/certificates/certificate.ts'
import type { OrderStatus } from '../../../../providers/certificates/ordering/status.ts'
import { runInProcess } from '../../cli/run.ts'
import { harness, listen } from '../../http/harness.ts'
import { managedInMemory } from './managed.ts'

/** The real routes over a store in memory, and `run`, which gives `constellation certificates` their address. */
export async function commanded(t: Test, overrides: Partial<CertificateRoutesContext> = {}) {
  const memory = managedInMemory(overrides)
  const { app } = harness({ certificates: memory.managed })
  t.teardown(() => app.close())
  const env = { CONSTELLATION_HTTP_ADDR: `127.0.0.1:${await listen(app)}`, PATH: process.env.PATH ?? '' }
  const run = (args: readonly string[], options: Parameters<typeof runInProcess>[1] = {}) =>
    runInProcess(['certificates', ...args], { env, ...options })
  /** Stores a certificate without any check, and answers its id. */
  const put = ({ pem, keyPem }: { pem: string; keyPem: string }, directory: string | null = null): string => {
    const certificate = describeCertificate(pem, directory)
    memory.apply(memory.store.storing({ certificate, key: keyPem }))
    return certificate.id
  }
  return { ...memory, app, run, put }
}

/** An order for one name that a router wants. */
export function orderFor(id: string, fields: Partial<OrderStatus> = {}): OrderStatus {
  return {
    id,
    names: [id],
    wantedBy: ['router web'],
    state: 'waiting',
    coveredBy: [],
    challenge: null,
    renewAt: null,
    nextAttemptAt: null,
    failures: 0,
    problem: null,
    ...fields,
  }
}
