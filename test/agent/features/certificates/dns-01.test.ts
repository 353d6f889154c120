import t from 'tap'
import { isCaPublic } from '../../../../agent/features/certificates/dns-01/part.ts'

t.test('a CA is private with a root of its own, or at a private address', async (t) => {
  const isPublic = (host: string, caFile: string | null = null) =>
    isCaPublic({ directory: `https://${host}/dir`, caFile })
  for (const host of ['203.0.113.1', '[2001:db8::1]:9000']) t.equal(await isPublic(host), true, host)
  for (const host of ['127.0.0.1:14000', '192.168.1.2', '[fd00::1]'])
    t.equal(await isPublic(host), false, host)
  t.equal(await isPublic('203.0.113.1', 'root.pem'), false)
})
