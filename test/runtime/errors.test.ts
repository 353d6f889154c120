import t from 'tap'
import { asError, CodedError, messageOf } from '../../runtime/errors.ts'

class SampleError extends CodedError<'SMP_FAILED'> {
  override name = 'SampleError'
}

t.test('an error shows its code and name, and has a cause only if there is one', async (t) => {
  const cause = new Error('below')
  const error = new SampleError('SMP_FAILED', 'it failed', { cause })
  t.strictSame({ ...error }, { code: 'SMP_FAILED', name: 'SampleError' })
  t.equal(String(error), 'SampleError: it failed')
  t.equal(error.cause, cause)
  t.notOk('cause' in new SampleError('SMP_FAILED', 'it failed', { cause: undefined }))
})

t.test('a thrown value that is no Error has a message too', async (t) => {
  const error = new TypeError('wrong')
  t.strictSame([error, 'text', undefined].map(messageOf), ['wrong', 'text', 'undefined'])
  t.equal(asError(error), error)
  t.equal(asError(7).message, '7')
})
