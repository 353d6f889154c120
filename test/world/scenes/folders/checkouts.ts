/* A removed project is deployed again from a checkout, whose folder of configuration is not the live one. */

import t from 'tap'
import { safety } from '../../../safety.ts'
import { type Home, withHome } from './home.ts'

const CHECK_OUT = 'mkdir blog/conf; printf first >blog/conf/app.ini'

/** The ways in which the live folder comes to lie elsewhere than the checkout on n1. Each returns the flags of the next deploy. */
const WAYS = {
  async 'on another host'(home: Home) {
    await home.sh(CHECK_OUT)
    await home.must('deploy ~/blog --on n2')
    return ''
  },
  async 'that a move has taken away'(home: Home) {
    await home.sh(CHECK_OUT)
    await home.must('deploy ~/blog')
    await home.must('projects move blog n2')
    await home.sh(`rm blog/conf; ${CHECK_OUT}`)
    return ''
  },
  async 'in a pool on another host'(home: Home) {
    await home.sh(CHECK_OUT)
    await home.must('deploy ~/blog --on n2 --standby --takeover manual')
    return ' --takeover manual'
  },
  async 'in a pool on the same host'(home: Home) {
    await home.sh(CHECK_OUT)
    await home.must('deploy ~/blog')
    await home.must('deploy ~/blog --standby --takeover manual')
    await home.must('projects move blog n2')
    await home.sh(`rm blog/conf; ${CHECK_OUT}`)
    await home.must('projects move blog n1')
    return ' --takeover manual'
  },
}

for (const [where, deployFirst] of Object.entries(WAYS))
  t.test(`after a removal, a checkout continues with the data ${where}`, async (t) => {
    await withHome(2, async (home) => {
      const blog = home.project('blog')
      home.compose('blog', 'db:/db', './conf:/etc/app')
      const deploy = `deploy ~/blog${await deployFirst(home)}`
      const remove = () => home.must('projects remove blog')
      await blog.store('app', '/db/rows', 'row')
      await remove()
      if (!t.match(await home.said(deploy), /exit 0$/, 'an unchanged checkout is no other data')) return
      t.equal(await blog.load('app', '/db/rows'), 'row', safety('the data are those of before'))

      await remove()
      await home.sh('printf edited >blog/conf/app.ini')
      t.match(await home.said(deploy), /app.ini: different in the live folder.*--overwrite.*exit 1$/)
      await home.must(`${deploy} --overwrite ./conf/app.ini`)
      t.equal(await blog.load('app', '/etc/app/app.ini'), 'edited')

      await remove()
      await home.sh('rm blog/conf/app.ini')
      await home.must(deploy)
      t.equal(await blog.load('app', '/etc/app/app.ini'), 'edited', safety('an empty folder deletes nothing'))

      await remove()
      await home.sh('printf rows >blog/conf/app.db')
      t.match(await home.said(deploy), /exit 1$/, safety('a database in the checkout may be the newer one'))
    })
  })

t.test('a first deploy to another host does not leave data behind, and its remedy works', async (t) => {
  await withHome(2, async (home) => {
    home.compose('blog', './data:/data')
    await home.sh('mkdir blog/data; printf first >blog/data/post')
    t.match(
      await home.said('deploy ~/blog --on n2'),
      /first deploy it with --on n1, .*move blog NODE.*exit 1$/,
    )
    await home.must('deploy ~/blog --on n1')
    await home.must('projects move blog n2')
    t.equal(await home.project('blog').load('app', '/data/post'), 'first')
  })
})
