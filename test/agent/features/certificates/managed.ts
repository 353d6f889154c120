import type { CertificateRoutesContext } from '../../../../agent/features/certificates/manage/managed.ts'
import { SECRET_HEADER } from '../../../../agent/features/certificates/secret-file.ts'
import { LETS_ENCRYPT } from '../../../../agent/features/certificates/settings.ts'
import { HttpError } from '../../../../agent/http/base/errors.ts'
import type { Command, CommandResult } from '../../../../consensus/client.ts'
import { memoryStore } from '../../../providers/certificates/memory-store.ts'

export const SECRET = 'the-secret-of-this-test-agent'

/** What stands behind the routes that list, import, remove and export. `proposed` collects its transactions. */
export function managedInMemory(overrides: Partial<CertificateRoutesContext> = {}) {
  const memory = memoryStore()
  const proposed: Command[] = []
  const managed: CertificateRoutesContext = {
    node: 'n1',
    store: memory.store,
    right: {
      demand({ headers }) {
        if (headers[SECRET_HEADER.toLowerCase()] !== SECRET)
          throw new HttpError('HTTP_FORBIDDEN', 403, 'no secret')
      },
    },
    ordering: { orders: async () => [], forget: async () => [] },
    client: {
      async propose(command) {
        proposed.push(command)
        if (command.type === 'kv.txn') memory.apply(...command.operations)
        return { ok: true, index: proposed.length } as CommandResult
      },
    },
    options: () => ({ email: null, directory: LETS_ENCRYPT }),
    wall: Date.now,
    ...overrides,
  }
  return { ...memory, managed, proposed }
}
