import { abridged } from '../../../../runtime/text.ts'
import { type ClientOptions, printAnswer } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import type { RemoveAnswer } from '../manage/routes.ts'

/** `certificates remove`. */
export function runRemove(io: CliIo, name: string, options: ClientOptions): Promise<void> {
  const request = { method: 'DELETE', path: '/api/v1/certificates', query: { name } } as const
  return printAnswer(io, options, request, ({ id, forgotten, uncovered, wantedBy }: RemoveAnswer) => [
    ...(id === null ? [] : [`removed ${id}`]),
    ...(forgotten.length === 0 ? [] : [`took back the order for ${abridged(forgotten, 5)}`]),
    ...(id === null || uncovered.length === 0 ? [] : [`no certificate covers ${abridged(uncovered, 5)} now`]),
    ...(wantedBy.length === 0
      ? []
      : [`it will be ordered again, because it is wanted by ${abridged(wantedBy, 5)}`]),
  ])
}
