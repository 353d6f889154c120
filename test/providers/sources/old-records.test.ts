import t from 'tap'
import { commandFailureText } from '../../../agent/features/sources/sync/causes.ts'
import { noHostHas } from '../../../providers/sources/errors.ts'
import { upgradeHostReport } from '../../../providers/sources/old-records.ts'

t.test('the errors of an older host get their fields, and fields that are there stay', async (t) => {
  const { message } = noHostHas('abc')
  const error = commandFailureText('abc', 'ended with exit code 1', 'it stays')
  const { isNowhere, targets } = upgradeHostReport({
    error: message,
    targets: [{ error }, { error, isOfCommand: false }, { error: 'no room' }],
  })
  t.equal(isNowhere, true)
  t.strictSame(
    targets.map(({ isOfCommand }) => isOfCommand),
    [true, false, undefined],
  )
  t.equal(upgradeHostReport({ error: message, isNowhere: false, targets: [] }).isNowhere, false)
})
