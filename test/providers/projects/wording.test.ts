import t from 'tap'
import {
  failureIn,
  isGivenUp,
  isSecretCause,
  secretCause,
  unsuccessfulText,
  withoutVersion,
} from '../../../providers/projects/wording.ts'

t.test('stored phrases keep their wording, and are recognised', async (t) => {
  const failed = 'version 3 failed: n1: given up; nothing runs'
  const givenUp = 'version 3 was given up by root; nothing runs'
  t.equal(unsuccessfulText(3, 'n1: given up', 'nothing runs'), failed)
  t.equal(unsuccessfulText(3, 'given up by root', 'nothing runs'), givenUp)
  t.equal(isGivenUp(null), false)
  t.strictSame([failed, givenUp].map(failureIn), ['n1: given up; nothing runs', null])
  t.equal(withoutVersion(givenUp), 'given up by root; nothing runs')
  t.equal(secretCause(['a', 'b']), 'the secrets a, b changed')
  t.strictSame(['the secret a changed', 'deploy'].map(isSecretCause), [true, false])
})
